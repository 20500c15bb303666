package clusterlog

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/scan"
	"tidemark/test/harness/must"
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

func TestRequestsNameFewPartitionsWhileTheBrokerScans(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 1, 1, 1)
		b.partitions, b.ranges = 100, []protocol.OffsetRange{}
		scans := []int{1, 2, 10} // how many partitions each request gets to; the later ones need no scan
		var sizes []int
		b.onFindRanges = func(q *protocol.FindRangesRequest, r *protocol.FindRangesResponse) {
			for i := 0; len(sizes) < len(scans) && i < len(r.Partitions); i++ {
				if i < scans[len(sizes)] {
					r.Partitions[i].ScannedBytes = 1
				} else {
					r.Partitions[i].NextOffset = q.Partitions[i].FromOffset
				}
			}
			sizes = append(sizes, len(q.Partitions))
		}
		type search = call[scan.Query, protocol.FindRangesResult]
		var calls []*search
		for _, p := range b.open() {
			calls = append(calls, &search{session: p.newSession(), query: everything(p)})
		}
		leader := must.Value(calls[0].cluster.routeTo(calls[0].name))
		for len(calls) > 0 {
			must.Succeed(t, leader.findRanges(calls))
			calls = slices.DeleteFunc(calls, func(c *search) bool {
				done := c.err == nil && c.result.NextOffset == 2
				if !done && !errors.Is(c.err, errDeferred) {
					t.Fatalf("%s: got %+v, %v", c.name, c.result, c.err)
				}
				return done
			})
		}
		b.change(func() {
			if want := []int{100, 16, 16, 40, 47}; !slices.Equal(sizes, want) {
				t.Errorf("the requests have %v partitions, want %v", sizes, want)
			}
		})
	})
}
