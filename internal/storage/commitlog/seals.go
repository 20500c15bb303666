package commitlog

import (
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
)

// Seals returns the store to which jobs commit the results of a verification.
func (l *Log) Seals() *verification.Store { return l.seals }

// StatSegments loads the size and the modification time of the inactive segments, which show whether their stored
// metadata is still valid. Nothing else reveals a file that was overwritten in place. A broker calls it at startup, so
// that no request waits for the inodes of the segments that it skips.
func (l *Log) StatSegments() {
	segments := l.currentSegments()
	for _, s := range segments[:len(segments)-1] {
		_, _, _ = s.Stat() // the first use of the segment reports the error
	}
}

// storedSeal implements segment.Env.Seal. The last segment is about to become active, so startup need not read the
// seals for it.
func (r *Reader) storedSeal(base int64) (segment.Seal, bool) {
	if v := r.view.Load(); !r.offline && len(v.segments) > 0 && base == v.active().BaseOffset() {
		return segment.Seal{}, false
	}
	return r.seals.Seal(base)
}

// sealActiveTxns saves the next run from searching the active segment for the marker of a long transaction.
func (l *Log) sealActiveTxns() {
	v := l.view.Load()
	if l.env.TxnSeal == nil || v.endPos <= longTxnBytes {
		return
	}
	if seal, ok := v.active().TxnSeal(v.end); ok {
		_ = l.seals.PutTxnSeal(seal) // without the seal, the index is checked
	}
}
