package scan_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const (
	dir   = "/data/t-0"
	epoch = 1_790_000_000_000
)

// stored is a record as it was written.
type stored struct{ offset, ms int64 }

// shape describes a log.
type shape struct {
	batches, records, valueBytes int // the last two for each batch and record
	segmentBytes                 int32
	time                         func(offset int64) int64
	vary                         *rand.Rand // if set, it chooses codecs, timestamp types, gaps and fewer records
	codec                        record.Codec
}

func rising(offset int64) int64 { return epoch + offset }

func (s shape) write(t *testing.T) (fsys *vfs.Mem, all []stored) {
	t.Helper()
	fsys, cfg := vfs.NewMem(), commitlog.DefaultConfig()
	cfg.SegmentBytes, cfg.SegmentMs = s.segmentBytes, 1<<62
	must.Succeed(t, fsys.MkdirAll(dir, 0o755))
	log, err := commitlog.Open(commitlog.Options{FS: fsys, Dir: dir, Topic: "t", Config: cfg})
	must.Succeed(t, err)
	var b record.Builder
	value := make([]byte, s.valueBytes)
	for range s.batches {
		o, n := record.DefaultBuilderOptions(), s.records
		o.BaseOffset, o.LeaderEpoch, o.Codec = log.EndOffset(), 0, s.codec
		if s.vary != nil {
			n, o.Codec = 1+s.vary.IntN(n), []record.Codec{record.None, record.None, record.Snappy}[s.vary.IntN(3)]
			if len(all) > 0 && s.vary.IntN(5) == 0 {
				o.BaseOffset += 3
			}
			if s.vary.IntN(9) == 0 {
				o.TimestampType, o.AppendTime = record.LogAppendTime, rising(o.BaseOffset)
			}
		}
		b.Reset(o)
		for i := range int64(n) {
			r := stored{o.BaseOffset + i, s.time(o.BaseOffset + i)}
			must.Succeed(t, b.Append(r.ms, fmt.Append(nil, r.offset), value, nil))
			if o.TimestampType == record.LogAppendTime {
				r.ms = o.AppendTime
			}
			all = append(all, r)
		}
		_, err := log.AppendAsFollower(b.Bytes())
		must.Succeed(t, err)
	}
	must.Succeed(t, log.Close())
	return fsys, all
}

func open(t *testing.T, fsys vfs.FS) *commitlog.Reader {
	t.Helper()
	log, err := commitlog.OpenReader(commitlog.Options{FS: fsys, Dir: dir, Config: commitlog.DefaultConfig()})
	must.Succeed(t, err)
	t.Cleanup(func() { _ = log.Close() })
	return log
}

// list is a Part that claims the memory of the values.
type list struct {
	records []stored
	batches int // that were decoded
	added   func(bytes int)
}

func (l *list) Batch(_ *record.Header, _ []byte, again bool) bool {
	if !again {
		l.batches++
	}
	return true
}

func (l *list) Add(r *record.Record) int {
	l.records = append(l.records, stored{r.Offset, r.Timestamp})
	if l.added != nil {
		l.added(len(r.Value))
	}
	return len(r.Value)
}

func newList() *list { return new(list) }

func collect(t *testing.T, fsys vfs.FS, o scan.Options) (all list) {
	t.Helper()
	must.Succeed(t, scan.Records(open(t, fsys), o, newList, func(l *list) error {
		all.records, all.batches = append(all.records, l.records...), all.batches+l.batches
		return nil
	}))
	return all
}
