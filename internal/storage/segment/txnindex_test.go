package segment

import (
	"bytes"
	"slices"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// abortEntry treats a marker as the end of a transaction that began at offset 100.
func abortEntry(h record.Header) index.AbortedTxn {
	return index.AbortedTxn{ProducerID: h.ProducerID, FirstOffset: 100, LastOffset: h.LastOffset, LastStableOffset: 100}
}

// replayAborts is Env.Aborted.
func replayAborts(_ *Segment, each func(BatchFunc) error) (found []index.AbortedTxn, err error) {
	err = each(func(h record.Header, _ func() ([]byte, error)) error {
		if h.IsControl() {
			found = append(found, abortEntry(h))
		}
		return nil
	})
	return found, err
}

func abortMarker(t testing.TB, offset, producer int64) record.Batch {
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.ProducerID, o.ProducerEpoch = offset, producer, 0
	marker, err := record.EndTxnMarker(o, 1000, record.EndTxn{})
	must.Succeed(t, err)
	return marker
}

func appendAbort(s *Segment, marker record.Batch) error {
	if err := appendBatch(s, marker); err != nil {
		return err
	}
	return s.AppendAborted(abortEntry(marker.Header()))
}

// withAborts returns a restarted segment with three abort markers, and their index entries.
func withAborts(t *testing.T) (s *Segment, txns []index.AbortedTxn) {
	s = written(t, 1)
	for i := range int64(3) {
		marker := abortMarker(t, 102+i, i)
		must.Succeed(t, appendAbort(s, marker))
		txns = append(txns, abortEntry(marker.Header()))
	}
	must.Succeed(t, s.AppendAborted(txns[2])) // a repeated entry is ignored
	return restart(t, s), txns
}

func TestTransactionIndexIsChecked(t *testing.T) {
	for name, c := range map[string]struct {
		fault      fault
		loseMarker bool
		rebuilds   int64
	}{
		"intact":                  {fault: shorten(0)},
		"missing":                 {fault: removed, rebuilds: 1},
		"missing entry":           {fault: shorten(index.TxnEntrySize), rebuilds: 1},
		"torn":                    {fault: addZeros(5), rebuilds: 1},
		"wrong producer":          {fault: flip(9), rebuilds: 1},
		"unknown version":         {fault: flip(1), rebuilds: 1},
		"lost marker":             {fault: shorten(0), loseMarker: true},
		"lost marker and rebuild": {fault: shorten(index.TxnEntrySize), loseMarker: true, rebuilds: 1},
	} {
		s, want := withAborts(t)
		corrupt(t, s, layout.TxnIndex, c.fault)
		if c.loseMarker {
			corrupt(t, s, layout.Log, flip(200+16))
		}
		got := collect(t, reopen(s))
		if n := s.env.Metrics.TxnIndexesRebuilt.Load(); !slices.Equal(got, want) || n != c.rebuilds {
			t.Errorf("%s: %v after %d rebuilds, want %v after %d", name, got, n, want, c.rebuilds)
		}
	}
}

func TestTruncationDropsAborts(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		s, txns := withAborts(t)
		if got := collect(t, truncate(s, 103)); !slices.Equal(got, txns[:1]) {
			t.Errorf("%v, want %v", got, txns[:1])
		}
	})
}

// A Java follower takes the last stable offset from another producer's later transaction in the same fetch.
func TestTransactionIndexOfAJavaFollower(t *testing.T) {
	s, want := withAborts(t)
	corrupt(t, s, layout.TxnIndex, func(b []byte) []byte { b[index.TxnEntrySize-1] = 110; return b })
	want[0].LastStableOffset = 110
	got, _, err := reopen(s).CollectAborted(100, 105)
	if n := s.env.Metrics.TxnIndexesRebuilt.Load(); !slices.Equal(got, want) || n != 0 || err != nil {
		t.Errorf("%v after %d rebuilds (%v), want %v", got, n, err, want)
	}
}

func TestActivationDropsAbortsBeyondTheLogEnd(t *testing.T) {
	s, txns := withAborts(t)
	corrupt(t, s, layout.Log, shorten(len(abortMarker(t, 104, 2))))
	must.Succeed(t, keepWriter(s.Activate(104)))
	if got := collect(t, s); !slices.Equal(got, txns[:2]) {
		t.Errorf("%v, want %v", got, txns[:2])
	}
}

// withPendingAborts returns a segment with three aborts, of which only the first ones fitted on the disk.
func (d *disk) withPendingAborts(t *testing.T, fitted int64) (s *Segment, txns []index.AbortedTxn) {
	s = d.create(t)
	for i := range int64(3) {
		offset := 101 + 2*i
		add(t, s, abortMarker(t, offset, i))
		if i >= fitted {
			d.inject = failing(faultfs.WriteAt, layout.TxnIndex, syscall.ENOSPC)
		}
		txns = append(txns,
			index.AbortedTxn{ProducerID: i, FirstOffset: offset - 1, LastOffset: offset, LastStableOffset: offset + 1})
		must.Succeed(t, s.AppendAborted(txns[i]))
	}
	d.inject = nil
	return s, txns
}

func TestAbortsOnAFullDiskAreVisibleAndWrittenLater(t *testing.T) {
	stored, _ := newDisk(t).withPendingAborts(t, 3)
	s, _ := newDisk(t).withPendingAborts(t, 1)
	for from := int64(100); from < 107; from++ {
		for to := from + 1; to < 108; to++ {
			want, wantDone, err := stored.CollectAborted(from, to)
			must.Succeed(t, err)
			if got, done, err := s.CollectAborted(from, to); !slices.Equal(got, want) || done != wantDone || err != nil {
				t.Errorf("[%d, %d): %v, %v, %v, want %v, %v", from, to, got, done, err, want, wantDone)
			}
		}
	}
	must.Succeed(t, writerOf(s).Finish())
	if !bytes.Equal(content(t, s, layout.TxnIndex), content(t, stored, layout.TxnIndex)) {
		t.Error("the index of the finished segment lacks entries")
	}
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		s, txns := newDisk(t).withPendingAborts(t, 1)
		if got := collect(t, truncate(s, 104)); !slices.Equal(got, txns[:2]) {
			t.Errorf("%v, want %v", got, txns[:2])
		}
	})
}

// A false entry would hide committed records from consumers.
func TestAbortWithoutItsMarkerIsRemovedFromTheIndex(t *testing.T) {
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.ProducerID, o.ProducerEpoch = 102, 7, 0
	commit, err := record.EndTxnMarker(o, 1000, record.EndTxn{Commit: true})
	must.Succeed(t, err)
	for name, b := range map[string]record.Batch{
		"commit": commit, "data": sized(t, 102, 200, 1000), "another producer's abort": abortMarker(t, 102, 8),
	} {
		s := written(t, 1)
		s.env.Aborted = func(_ *Segment, fn func(BatchFunc) error) ([]index.AbortedTxn, error) { return nil, fn(noAction) }
		add(t, s, b)
		must.Succeed(t, s.AppendAborted(abortEntry(abortMarker(t, 102, 7).Header())))
		if got := collect(t, restart(t, s)); len(got) > 0 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestSegmentWithATornTransactionIndexCanBeActivated(t *testing.T) {
	d := storedSegment(t, 200)
	for _, change := range []fault{shorten(3), flip(1)} {
		s := d.with(t, layout.TxnIndex, change).open()
		must.Succeed(t, keepWriter(s.Activate(140)))
		if got, want := collect(t, s), collect(t, d.open()); !slices.Equal(got, want) {
			t.Errorf("aborted transactions %v, want %v", got, want)
		}
	}
}

func TestPendingAbortsWrittenDuringAReadAreReturnedOnce(t *testing.T) {
	d := newDisk(t)
	s, want := d.withPendingAborts(t, 1)
	d.inject = func(op faultfs.Op, _ string) error {
		if op != faultfs.ReadAt {
			return nil
		}
		d.inject = nil
		return writerOf(s).Finish()
	}
	if got := collect(t, s); !slices.Equal(got, want) || d.inject != nil {
		t.Errorf("%v, want %v; the file was read: %t", got, want, d.inject == nil)
	}

	s, want = newDisk(t).withPendingAborts(t, 1)
	must.Succeed(t, s.files().txns.Append(want[1]))
	if got := collect(t, s); !slices.Equal(got, want) {
		t.Errorf("with an entry both pending and in the file: %v, want %v", got, want)
	}
}
