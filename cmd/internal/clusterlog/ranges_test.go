package clusterlog

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

func TestScansWaitForThrottledFetches(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 10, 1, 2)
		b.ranges = []protocol.OffsetRange{}
		p, until := b.open()[0], time.Now().Add(10*time.Second)
		b.change(func() {
			b.onFetch = func(r *kmsg.FetchResponse) {
				if time.Now().Before(until) {
					r.Topics, r.ThrottleMillis = nil, 1000
				}
			}
		})
		var scanning sync.WaitGroup
		defer scanning.Wait()
		scanning.Go(func() {
			time.Sleep(time.Second)
			q := everything(p)
			q.Keys = [][]byte{{1}}
			if _, err := p.newSession().candidates(q); err != nil || time.Now().Before(until) {
				t.Errorf("the scan ended %v before the fetch: %v", time.Until(until), err)
			}
		})
		wantBatches(t, p, everything(p), 0, 1)
	})
}
