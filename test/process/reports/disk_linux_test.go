package reports

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/observe/why"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

const mountDisk = `mount -t tmpfs -o size=32m none "$0" && exec "$@"`

// https://github.com/getsentry/self-hosted/issues/3691
// The disk fills, because new limits never reached the broker: it keeps a day of records, whatever their size.
func TestFullDisk(t *testing.T) {
	disk := t.TempDir()
	kind := node.Binary{Wrapper: []string{"unshare", "--map-root-user", "--mount", "sh", "-c", mountDisk, disk}}
	n := node.Start(t, kind, map[string]string{"log.dirs": disk + "/data", "log.retention.hours": "24"})
	client := n.Client(t, kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for {
		dir := must.Value(kmsg.NewPtrDescribeLogDirsRequest().RequestWith(t.Context(), client.SeedBrokers()[0])).Dirs[0]
		if dir.UsableBytes < dir.TotalBytes*3/100 {
			break
		}
		must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "spans", Value: make([]byte, 240<<10)}).FirstErr())
	}
	eventually.NoError(t, func() error {
		result := proc.Run(t, "", proc.Tidemark(t), "why", "--json", "--admin", n.AdminAddr)
		var alarms []string
		for line := range strings.Lines(result.Stdout) {
			var f why.Finding
			must.Succeed(t, json.Unmarshal([]byte(line), &f))
			if f.Severity == why.Error || f.Severity == why.Warning {
				alarms = append(alarms, line)
			}
		}
		for _, fact := range []string{`full|% used|free`, "spans", "retention"} {
			if result.Exit != 1 || len(alarms) != 1 || !regexp.MustCompile(fact).MatchString(alarms[0]) {
				return fmt.Errorf("want exit status 1 and one alarm with %q, got %+v", fact, result)
			}
		}
		return nil
	})
}
