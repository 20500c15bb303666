//go:build oracle

package why_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
)

// TestCausesOnKafka plays scenarios on one Kafka, and reads its directory while it runs.
func TestCausesOnKafka(t *testing.T) {
	node := oracle.Get(t, oracle.Version).Start(t, oracle.NodeOptions{Properties: pairs(baseSettings)})
	for i, s := range slices.Concat(obstacles, offsets, members, retention, compaction, lookups) {
		if s.seen&onKafka == 0 {
			continue
		}
		for _, faulty := range []bool{true, false} {
			suffix := fmt.Sprint(i, "-", faulty)
			t.Run(s.cause+suffix, func(t *testing.T) {
				w, s := newFixture(t, faulty), s
				w.dir, w.address, w.topic, w.group = node.Dir, node.Addr, "orders"+suffix, "billing"+suffix
				w.admin, w.question.Topics = kadm.NewClient(w.client()), []string{w.topic}
				s.says = strings.NewReplacer("orders", w.topic, "billing", w.group).Replace(s.says)
				s.build(w)
				time.Sleep(longestMinDuration)
				eventually.NoError(w, func() error { return s.check(w, w.askDirectory(), faulty) })
			})
		}
	}
}
