package timeline

import (
	"math"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestChartUsesTheTimeOfTheData(t *testing.T) {
	times := steady(1440, Minute)
	for _, segmentBytes := range []int32{40_000, 500_000, 8 << 20} {
		options := commitlog.Options{FS: vfs.NewMem(), Dir: "/t-0", Topic: "t", Config: commitlog.DefaultConfig(),
			Clock: func() time.Time { return time.UnixMilli(today) }}
		cfg := &options.Config
		cfg.SegmentBytes, cfg.SegmentIndexBytes, cfg.SegmentMs = segmentBytes, 8000, math.MaxInt64
		must.Succeed(t, options.FS.MkdirAll("/t-0", 0o755))
		log := must.Value(commitlog.Open(options))
		for i, ms := range times {
			o := record.DefaultBuilderOptions()
			o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = 1, 0, int32(i), true
			b := record.NewBuilder(o)
			must.Succeed(t, b.Append(ms, nil, make([]byte, 1000), nil))
			must.Value(log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{}))
			if i == len(times)-1 { // the last segment has only a marker
				must.Succeed(t, log.Roll())
			}
			marker := must.Value(record.EndTxnMarker(o, today, record.EndTxn{Commit: true}))
			must.Value(log.AppendAsLeader(marker, commitlog.AppendOptions{Origin: commitlog.OriginCoordinator}))
		}
		check := func(state string, r *commitlog.Reader) *Log {
			l := placed(t, r)
			if from, to, err := l.TimeRange(today); from != began || to != times[len(times)-1] || err != nil {
				t.Fatalf("%d, %s: the range is %d to %d, %v", segmentBytes, state, from-began, to-began, err)
			}
			for _, b := range barsOf(t, l, began, began+Day, 24) {
				var want int64
				for _, ms := range times {
					if b.From <= ms && ms < b.To {
						want += 2
					}
				}
				if !b.Offsets.holds(want) || b.Offsets.Most-b.Offsets.Least > 2 || b.Late > 0 {
					t.Fatalf("%d, %s: %+v, want %d offsets", segmentBytes, state, b, want)
				}
			}
			if d := l.NextDeletion(*cfg, l.End, today); d.DueMs != today+cfg.RetentionMs+1 {
				t.Errorf("%d, %s: retention must count the markers: %+v", segmentBytes, state, d)
			}
			return l
		}
		check("open", &log.Reader)
		must.Succeed(t, log.Close())
		for _, state := range []string{"closed", "without summaries"} {
			r := must.Value(commitlog.OpenReader(options))
			for _, s := range check(state, r).Placed {
				must.Succeed(t, options.FS.RemoveAll("/t-0/"+layout.SummaryName(s.BaseOffset)))
			}
			must.Succeed(t, r.Close())
		}
	}
}
