package coordinator

import (
	"fmt"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/commitlog"
)

// Log is the log of one partition, as a coordinator needs it. [PartitionLog] adapts a replica.
type Log interface {
	// Bounds returns the first offset and the offset after the last record.
	Bounds() (start, end int64, err error)
	// Read appends batches to dst, starting at offset. The first batch is complete; the last may be incomplete.
	Read(dst []byte, offset int64, maxBytes int) ([]byte, error)
	// Append appends one batch, which is rewritten in place, and returns the offsets of its first and last record.
	Append(batch []byte, o AppendOptions) (base, last int64, err error)
	// HighWatermark returns -1 once this broker has lost leadership, because the new leader may have overwritten the
	// records.
	HighWatermark() int64
	// Watch registers a callback that runs whenever the high watermark moves, until stop is called. It must not block.
	Watch(moved func()) (stop func())
}

// AppendOptions describe an append of a coordinator.
type AppendOptions struct {
	// Verification is set only for a client's transactional batch.
	Verification *replica.Verification
	// TransactionVersion is the version of the transaction that a marker ends.
	TransactionVersion int16
	Ends               *replica.OpenTxn // see Marker
}

// PartitionLog returns the log of a partition that this broker leads in a leader epoch. Appends fail once the broker
// loses leadership or the epoch changes.
func PartitionLog(p *replica.Partition, leaderEpoch int32) Log {
	return partitionLog{p, leaderEpoch}
}

type partitionLog struct {
	*replica.Partition
	epoch int32
}

func (l partitionLog) Bounds() (start, end int64, err error) {
	log, err := l.Log()
	if err != nil {
		return 0, 0, err
	}
	return log.StartOffset(), log.EndOffset(), nil
}

func (l partitionLog) Read(dst []byte, offset int64, maxBytes int) ([]byte, error) {
	slice, err := l.ReadToEnd(offset, maxBytes)
	if err != nil {
		return dst, fmt.Errorf("read %s at %d: %w", l.Name(), offset, err)
	}
	defer slice.Release()
	return slice.AppendTo(dst)
}

func (l partitionLog) Append(batch []byte, o AppendOptions) (base, last int64, err error) {
	info, err := l.Partition.Append(batch, replica.AppendOptions{Origin: commitlog.OriginCoordinator, AllInSync: true,
		LeaderEpoch: l.epoch, Verification: o.Verification, TransactionVersion: o.TransactionVersion, Ends: o.Ends})
	return info.BaseOffset, info.LastOffset, err
}

func (l partitionLog) HighWatermark() int64 {
	highWatermark, err := l.LeaderHighWatermark(l.epoch)
	if err != nil {
		return -1
	}
	return highWatermark
}

func (l partitionLog) Watch(moved func()) (stop func()) {
	w := &replica.Watcher{Moved: moved}
	l.Partition.Watch(w)
	return func() { l.Unwatch(w) }
}
