package logsearch

import (
	"testing"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestLacksTransactions(t *testing.T) {
	for _, c := range []struct {
		producer             int64
		transactional        bool
		deleted, known, want bool
	}{
		{producer: -1, want: true}, {producer: -1, deleted: true, known: true},
		{producer: 1, deleted: true, known: true, want: true}, {producer: 1, transactional: true},
		{producer: 1, transactional: true, deleted: true, known: true},
	} {
		fsys := vfs.NewMem()
		must.Succeed(t, fsys.MkdirAll("/t-0", 0o755))
		log := must.Value(commitlog.Open(commitlog.Options{FS: fsys, Dir: "/t-0", Topic: "t",
			Config: commitlog.DefaultConfig(), Clock: time.Now}))
		o := record.DefaultBuilderOptions()
		if c.producer >= 0 {
			o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = c.producer, 0, 0, c.transactional
		}
		b := record.NewBuilder(o)
		must.Succeed(t, b.Append(1, nil, nil, nil))
		must.Value(log.AppendAsFollower(b.Bytes()))
		if c.transactional {
			o.BaseOffset, o.BaseSequence = 1, -1
			must.Value(log.AppendAsFollower(must.Value(record.EndTxnMarker(o, 1, record.EndTxn{Commit: true}))))
		}
		log.UpdateHighWatermark(log.EndOffset())
		if c.deleted {
			must.Succeed(t, log.SetStartOffset(log.EndOffset()))
		}
		producers := log.ActiveProducers()
		if !c.known {
			producers = nil
		}
		if got := LacksTransactions(t.Context(), &log.Reader, producers); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
		must.Succeed(t, log.Close())
	}
}
