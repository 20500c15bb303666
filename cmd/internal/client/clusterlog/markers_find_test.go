package clusterlog

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
)

func TestFindMarkersReportsUncheckedPartitions(t *testing.T) {
	for name, c := range map[string]struct {
		localStart         int64
		slowFetches        int
		code               int16
		markers, unchecked int
	}{
		"local":         {markers: 2},
		"remote":        {localStart: 2, markers: 2},
		"slow storage":  {localStart: 2, slowFetches: 2, markers: 2},
		"hung storage":  {localStart: 2, slowFetches: 1000, unchecked: 4},
		"new leader":    {code: kerr.NotLeaderForPartition.Code, unchecked: 4},
		"no permission": {code: kerr.TopicAuthorizationFailed.Code},
	} {
		simulate(t, func(t *testing.T, b *fakeBroker) {
			b.write(7, 1000, 1)
			b.endTxn(7, 0, true)
			b.partitions, b.localStart, b.remoteWorks = 4, c.localStart, true
			admin, fetches := b.open()[0].cluster.admin, 0
			onFetch := func(r *kmsg.FetchResponse) {
				fetches++
				for i := range r.Topics[0].Partitions {
					p := &r.Topics[0].Partitions[i]
					incomplete := len(p.RecordBatches) == markerFetchBytes
					if incomplete || fetches <= c.slowFetches || c.code != 0 {
						p.RecordBatches, p.ErrorCode = nil, c.code
					}
				}
			}
			var offsets []cli.OffsetResult
			for i := range b.partitions {
				offsets = append(offsets, cli.OffsetResult{Partition: cli.Partition{Topic: "t", ID: i}, Offset: int64(i % 2)})
			}
			b.change(func() { b.onFetch = onFetch })
			defer within(t, 2*time.Second)()
			markers, unchecked := FindMarkers(t.Context(), admin, offsets)
			b.change(func() {
				if len(markers) != c.markers || len(unchecked) != c.unchecked || c.localStart == 0 && fetches != 1 {
					t.Errorf("%s: markers %v and unchecked %v after %d fetches", name, markers, unchecked, fetches)
				}
			})
		})
	}
}
