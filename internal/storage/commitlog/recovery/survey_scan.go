package recovery

import (
	"fmt"
	"slices"

	"tidemark/internal/storage/commitlog/internal/replay"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// derivedState is what the survey has derived from the verified batches, apart from the offset and time indexes, which
// the segments hold.
type derivedState struct {
	memory    vfs.FS                       // an overlay that holds the new producer snapshots; nil if there are none
	producers *producerstate.Manager       // lists the valid snapshots, and has the savepoints
	written   []int64                      // the offsets of the new snapshots
	aborted   map[int64][]index.AbortedTxn // by base offset
	undecided []layout.Undecided
	heldBytes int64 // the size of the segments whose indexes are in memory
}

// maxHeldBytes limits the log whose indexes wait in memory. With the default index interval, they take 20 MiB.
var maxHeldBytes int64 = 4 << 30

// verify reads every batch of segment i, and derives its indexes and the producer state after it. limit is an offset
// that no batch may reach, or 0.
func (r *Recovery) verify(i int, limit int64) error {
	s := r.at(i)
	r.o.Dir.Logger.Info("recovering segment", "segment", s.BaseOffset())
	r.o.Metrics.SegmentsRecovered.Add(1)
	size, err := s.Size()
	if err != nil {
		return err
	}
	scan := segmentScan{r: r, i: i, size: size, next: s.BaseOffset(), replayer: r.newReplayer()}
	if err := scan.replayer.Load(r.segments[:i], r.survey.StartOffset, s.BaseOffset()); err != nil {
		return err
	}
	var result segment.RecoveryResult
	if r.o.WriteBack {
		result, err = s.RecoverUnsynced(r.o.firstUnsynced(), limit, scan.batch)
	} else {
		result, err = s.Recover(true, limit, scan.batch)
	}
	if err == nil {
		err = scan.replayer.Snapshot()
	}
	if err != nil {
		return err
	}
	r.o.Metrics.RecoveryBytesRead.Add(size - scan.bytesRead)
	r.derived.written = append(r.derived.written, scan.replayer.Written...)
	r.derived.aborted[s.BaseOffset()] = scan.aborted
	found := &r.survey.Segments[i]
	found.Verified = true
	found.File = s.LogName()
	found.GoodBytes = result.SizeBytes
	found.Next = result.NextOffset
	found.HasGaps = scan.hasGaps
	found.Tail = Tail{Bytes: result.TailBytes, Cause: batchlog.AsCorruption(result.Corruption)}
	return r.limitMemory(i, size)
}

// newReplayer returns a replayer that writes only to memory. It starts from the snapshots that the earlier ones have
// left.
func (r *Recovery) newReplayer() *replay.Replayer {
	d := &r.derived
	if d.memory == nil {
		d.memory = vfs.Overlay(r.o.Dir.FS)
		d.producers = r.o.Host.NewProducers(d.memory, r.found.Snapshots)
		d.aborted = map[int64][]index.AbortedTxn{}
	}
	previous := d.producers
	d.producers = r.o.Host.NewProducers(d.memory, previous.Snapshots())
	d.producers.TakeSavepoints(previous)
	replayer := r.o.Host.NewReplayer(d.producers)
	replayer.SnapshotAt = replay.SnapshotOffsets(r.segments)
	replayer.MarkUndecided = func(u layout.Undecided) error {
		if !slices.Contains(d.undecided, u) {
			d.undecided = append(d.undecided, u)
		}
		return nil
	}
	return replayer
}

// limitMemory stores the indexes of segment i if too many are in memory. The indexes of a shortened segment wait,
// because they may be the only proof of the loss until its marker is written.
func (r *Recovery) limitMemory(i int, size int64) error {
	r.derived.heldBytes += size
	found := &r.survey.Segments[i]
	if r.derived.heldBytes <= maxHeldBytes || !r.o.WriteBack || slices.Contains(r.survey.Changed, found.Base) ||
		found.Missing {
		return nil
	}
	return r.at(i).StoreRecovered()
}

// segmentScan receives the batches of one segment.
type segmentScan struct {
	r        *Recovery
	i        int
	size     int64
	replayer *replay.Replayer

	bytesRead int64
	next      int64 // the offset after the previous batch
	hasGaps   bool
	aborted   []index.AbortedTxn
}

// batch implements [segment.BatchFunc].
func (sc *segmentScan) batch(h record.Header, load func() ([]byte, error)) error {
	r := sc.r
	r.o.Metrics.RecoveryBytesRead.Add(int64(h.SizeBytes))
	sc.bytesRead += int64(h.SizeBytes)
	if err := r.epochs.noteEpoch(h); err != nil {
		return err
	}
	if sc.bytesRead == sc.size && h.Magic >= 2 && endsLog(h, r.segments[sc.i+1:]) {
		if err := r.checkLastBatch(h, sc.next); err != nil {
			return err
		}
	}
	// A compressed message of magic 0 or 1 has only its last offset.
	sc.hasGaps = sc.hasGaps || h.Count >= 0 && h.BaseOffset > sc.next
	sc.next = h.NextOffset()
	if err := sc.replayer.SkipTo(r.segments[sc.i], h.BaseOffset); err != nil || h.Magic < 2 {
		return err
	}
	err := sc.replayer.Batch(h, load, sc.addAborted)
	if err == nil && r.o.Kind == Replica {
		sc.replayer.Producers.SaveIfDue(int64(h.SizeBytes), r.o.HighWatermark)
	}
	return err
}

func (sc *segmentScan) addAborted(txn index.AbortedTxn) error {
	sc.aborted = append(sc.aborted, txn)
	return nil
}

// endsLog reports whether the last batch of a segment would be the last of the log. Recovery removes the later segments
// if the batch overlaps the first of them.
func endsLog(h record.Header, later []*segment.Segment) bool {
	return len(later) == 0 || h.NextOffset() > later[0].BaseOffset()
}

// checkLastBatch checks the fields that neither a checksum nor a later batch covers. With a raised base offset or
// leader epoch, a replica would look like the most complete one. next is the offset after the previous batch.
//
// An epoch reaches the checkpoint before its first batch is written. A gap can be legitimate, but then the batch came
// from an old part of the leader's log, and is fetched again.
func (r *Recovery) checkLastBatch(h record.Header, next int64) error {
	if r.o.Kind != Replica || r.survey.closedAt(h.NextOffset()) {
		return nil
	}
	if h.NextOffset() <= max(r.o.RecoveryPoint, r.o.HighWatermark) {
		return nil // the batch may be committed, so it stays until another replica has a replacement
	}
	if h.BaseOffset > next {
		return &record.CorruptError{Reason: fmt.Sprintf("base offset %d should be %d", h.BaseOffset, next)}
	}
	if latest, _ := r.epochs.Latest(); h.LeaderEpoch > latest.Epoch && r.trustsEpochCheckpoint() {
		return &record.CorruptError{Reason: fmt.Sprintf("leader epoch %d should be %d", h.LeaderEpoch, latest.Epoch)}
	}
	return nil
}
