package segment

import (
	"bytes"
	"slices"
	"testing"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/record"
)

// withAborts returns a restarted segment with three abort markers, and their index entries. Its Env treats each marker
// as the end of a transaction that began at offset 100.
func withAborts(t *testing.T) (s *Segment, txns []index.AbortedTxn) {
	entry := func(h record.Header) index.AbortedTxn {
		return index.AbortedTxn{ProducerID: h.ProducerID, FirstOffset: 100, LastOffset: h.LastOffset, LastStableOffset: 100}
	}
	s = written(t, 1)
	s.env.Aborted = func(_ *Segment, each func(Each) error) (found []index.AbortedTxn, err error) {
		err = each(func(h record.Header, _ func() ([]byte, error)) error {
			if h.IsControl() {
				found = append(found, entry(h))
			}
			return nil
		})
		return found, err
	}
	for i := range int64(3) {
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.ProducerID, o.ProducerEpoch, o.Transactional, o.Control = 102+i, i, 0, true, true
		b := record.NewBuilder(o)
		must(t, b.Append(1000, make([]byte, 4), make([]byte, 6), nil)) // version 0, type 0: abort
		marker := record.Batch(bytes.Clone(b.Bytes()))
		add(t, s, marker)
		txns = append(txns, entry(marker.Header()))
		must(t, s.AppendAborted(txns[i]))
	}
	must(t, s.AppendAborted(txns[2])) // a repeated entry is ignored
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
		spoil(t, s, layout.TxnIndex, c.fault)
		if c.loseMarker {
			spoil(t, s, layout.Log, flip(200+16))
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
	spoil(t, s, layout.TxnIndex, func(b []byte) []byte { b[index.TxnEntrySize-1] = 110; return b })
	want[0].LastStableOffset = 110
	got, _, err := reopen(s).CollectAborted(100, 105)
	if n := s.env.Metrics.TxnIndexesRebuilt.Load(); !slices.Equal(got, want) || n != 0 || err != nil {
		t.Errorf("%v after %d rebuilds (%v), want %v", got, n, err, want)
	}
}
