package rawlog

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"sync"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/vfs"
)

// indexedAborts returns the entries of the segment's transaction index that overlap the offsets [from, to).
func (s Segment) indexedAborts(fsys vfs.FS, from, to int64) ([]index.AbortedTxn, error) {
	x := index.OpenTxnIndex(index.Options{
		Files: filecache.New(fsys, 1), Name: s.path(layout.TxnIndex), BaseOffset: s.Base, ReadOnly: true})
	aborts, _, err := x.Collect(from, to)
	_ = x.Close() // nothing was written
	return aborts, err
}

// Aborts finds aborted batches in the transaction indexes of a partition, as a broker does. It reads each index when it
// first needs it, and is safe for concurrent use.
type Aborts struct {
	FS  vfs.FS
	Dir string

	mu       sync.Mutex
	segments []Segment                // those with a transaction index
	indexes  map[int64]*segmentAborts // by base offset; nil until the directory is listed
	err      error
}

type segmentAborts struct {
	byProducer map[int64][]index.AbortedTxn
	last       index.AbortedTxn
}

// Contains reports whether a transactional batch was aborted.
func (a *Aborts) Contains(h *record.Header) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.indexes == nil {
		a.indexes, a.err = map[int64]*segmentAborts{}, a.list()
	}
	for _, s := range a.segments[SegmentFor(a.segments, h.BaseOffset):] {
		x := a.load(s)
		own := x.byProducer[h.ProducerID]
		if i := sort.Search(len(own), func(i int) bool { return own[i].LastOffset > h.BaseOffset }); i < len(own) {
			return own[i].FirstOffset <= h.BaseOffset
		}
		if x.last.Settles(h.NextOffset()) {
			break
		}
	}
	return false
}

// Err returns the first error that may have hidden an aborted batch.
func (a *Aborts) Err() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err
}

func (a *Aborts) list() error {
	listing, err := ListDir(a.FS, a.Dir)
	if err == nil {
		a.segments = slices.DeleteFunc(listing.Segments(a.Dir),
			func(s Segment) bool { return !listing.Files[s.Base].Has(layout.TxnIndex) })
	}
	return err
}

func (a *Aborts) load(s Segment) *segmentAborts {
	if x := a.indexes[s.Base]; x != nil {
		return x
	}
	x := &segmentAborts{byProducer: map[int64][]index.AbortedTxn{}}
	all, err := s.indexedAborts(a.FS, s.Base, math.MaxInt64)
	for _, txn := range all {
		x.byProducer[txn.ProducerID], x.last = append(x.byProducer[txn.ProducerID], txn), txn
	}
	a.indexes[s.Base], a.err = x, cmp.Or(a.err, err)
	return x
}
