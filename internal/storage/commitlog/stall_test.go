package commitlog

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// stallingDisk holds each call of a job until an append has completed.
type stallingDisk struct {
	t         *testing.T
	log       *Log
	onlySyncs bool
	armed     atomic.Bool // false during the append, whose own calls must pass
	held      atomic.Int64
}

func (d *stallingDisk) Inject(op faultfs.Op, name string) error {
	if d.onlySyncs && op != faultfs.Sync && op != faultfs.SyncDir || !d.armed.CompareAndSwap(true, false) {
		return nil
	}
	done := make(chan error, 1)
	go func() {
		_, err := d.log.AppendAsLeader(newBatch(record.None, -1, 0, []row{{ts: 1, value: "v"}}), AppendOptions{})
		done <- err
	}()
	select {
	case err := <-done:
		d.held.Add(1)
		d.armed.Store(true)
		return err
	case <-time.After(time.Minute):
		d.t.Errorf("an append waits for %s of %s", op, name)
		return nil
	}
}

func TestAppendsDoNotWaitForMaintenance(t *testing.T) {
	for name, job := range map[string]func(*Log) error{
		"flush":          (*Log).Flush,
		"roll":           (*Log).Roll,
		"delete records": func(l *Log) error { return l.SetStartOffset(2) },
		"retention": func(l *Log) error {
			_, err := l.DeleteOldSegments(time.UnixMilli(1))
			return err
		},
		"compaction": func(l *Log) error {
			fresh, err := l.NewReplacement(0, segment.CleanedSuffix)
			if err != nil {
				return err
			}
			return errors.Join(fresh.Finish(), l.Commit(logview.Edit{Old: l.view.Load().segments[:2],
				New: []*segment.Segment{fresh.Segment}}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestLog(t, DefaultConfig())
			w.cfg.RetentionBytes, w.cfg.SegmentIndexBytes = 1, 2400
			disk := &stallingDisk{t: t, onlySyncs: name == "roll"} // appends need the files that a roll creates
			w.fs = faultfs.Wrap(w.mem, disk)
			must.Succeed(t, w.open())
			w.log.o.Files.SetLimit(100)
			for range 4 {
				must.Succeed(t, w.log.Roll())
				_, err := w.append(record.None, 7, []row{{ts: 1, value: "v"}})
				must.Succeed(t, err)
				w.tick()
			}
			disk.log = w.log
			disk.armed.Store(true)
			must.Succeed(t, job(w.log))
			w.tick()
			disk.armed.Store(false)
			if held := disk.held.Load(); held == 0 || w.log.EndOffset() != 4+held {
				t.Errorf("the log ends at %d after 4 and %d appends", w.log.EndOffset(), held)
			}
			must.Succeed(t, w.close())
		})
	}
}
