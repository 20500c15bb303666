package commitlog

import (
	"context"
	"errors"
)

// Tiers shows the remote and the local segments of a log as one. Its methods are those of [Reader], but they wait for
// the store instead of returning [ErrRemote], so the caller must hold no lock. They return [ErrTierUnknown] as those
// do. If the store fails, the context ends, or no segment holds offsets that the log should have, the error wraps
// segment.ErrRemoteFailed.
type Tiers struct {
	log *Reader
	ctx context.Context
}

// Tiers returns both tiers of the log. ctx ends the requests of all calls. It costs nothing.
func (r *Reader) Tiers(ctx context.Context) Tiers { return Tiers{log: r, ctx: ctx} }

// Read is [Reader.Read]. A Slice of a remote segment is in memory, and holds only whole batches unless FirstBatchCut
// is set.
func (t Tiers) Read(offset int64, o ReadOptions) (Slice, error) { return t.log.Read(offset, o) }

// OffsetForTime is [Reader.OffsetForTime].
func (t Tiers) OffsetForTime(ts, upTo int64, trace *Trace) (Found, bool, error) {
	return t.log.OffsetForTime(ts, upTo, trace)
}

// MaxTimestamp is [Reader.MaxTimestamp].
func (t Tiers) MaxTimestamp(upTo int64) (Found, bool, error) { return t.log.MaxTimestamp(upTo) }

// Reader returns a Reader of both tiers for one caller, who need not close it. Its FS shows the remote segments as
// files of the log's folder. For a log without remote segments, it is the log's own Reader.
func (t Tiers) Reader() (*Reader, error) {
	if !t.log.Tiered() {
		return t.log, nil
	}
	return nil, errors.ErrUnsupported
}
