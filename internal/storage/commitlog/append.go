package commitlog

import (
	"errors"
	"sync"

	"tidemark/internal/storage/commitlog/validation"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index/summary"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// Origin identifies the source of a batch, which determines the checks it must pass.
type Origin = validation.Origin

// The origins of a batch.
const (
	OriginClient      = validation.OriginClient
	OriginCoordinator = validation.OriginCoordinator
	OriginRaft        = validation.OriginRaft
)

// AppendOptions describe one append on the leader.
type AppendOptions struct {
	LeaderEpoch int32
	Origin      Origin
	// VerifiedTransaction means that the transaction coordinator confirmed this partition as part of the producer's open
	// transaction.
	VerifiedTransaction bool
	// TransactionVersion is the version of the transaction that a marker ends; the marker itself does not store it.
	// From version 2 on, the marker's epoch must be higher than the producer's last epoch (KIP-890).
	TransactionVersion int16
}

// AppendInfo is the result of an append. After an error, every offset except LogStartOffset is -1.
type AppendInfo struct {
	BaseOffset     int64
	LastOffset     int64
	LogAppendTime  int64 // ms; -1 on CreateTime topics; for a duplicate, the stored batch's largest timestamp
	LogStartOffset int64
	MaxTimestamp   int64 // ms; the largest timestamp stored, or -1
	LeaderEpoch    int32 // leader epoch of the last batch, or -1
	SizeBytes      int   // bytes appended; 0 for a duplicate
	// Duplicate means that the log has stored the batch before. The offsets then refer to the stored batch. If that has
	// been removed since, BaseOffset is -1 and LastOffset is an upper bound.
	Duplicate bool
	// FlushDeferred means that the leader must check [Log.AckLimit] before it acknowledges the batch.
	FlushDeferred bool
	// RecordErrors are the records for which the batch was rejected, in order.
	RecordErrors []validation.RecordError
}

func (l *Log) failedInfo() AppendInfo {
	return AppendInfo{
		BaseOffset: -1, LastOffset: -1, LogAppendTime: -1, MaxTimestamp: -1, LeaderEpoch: -1,
		LogStartOffset: l.StartOffset(),
	}
}

// AppendAsLeader validates one magic-2 batch, assigns its offsets and appends it. It overwrites the base offset, the
// leader epoch and, if the topic requires it, the timestamp in batch. It keeps no reference to batch.
//
// If the producer has sent the batch before, the result describes the stored batch. A rejection is an *AppendError, or
// a producerstate error about the sequence number, epoch or transaction. Nothing is appended then, although a segment
// may have been rolled. For I/O errors, see [ErrFailed]. Concurrent appends wait for each other.
//
// For a *producerstate.SearchNeededError, see [Log.AppendSearching].
func (l *Log) AppendAsLeader(batch []byte, o AppendOptions) (AppendInfo, error) {
	cfg := l.config()
	validator := validation.Validator{
		Config: cfg, Name: l.name, Origin: o.Origin, LeaderEpoch: o.LeaderEpoch, NowMs: l.now(),
		Decode: record.IterOptions{MaxBytes: l.o.MaxDecompressedBytes, Memory: l.o.Memory},
	}
	defer validator.Release()
	valid, err := validator.Check(batch)
	if err != nil {
		info := l.failedInfo()
		if rejected, ok := errors.AsType[*AppendError](err); ok {
			info.RecordErrors = rejected.RecordErrors
		}
		return info, err
	}
	err = l.lockForAppend()
	defer l.unlock()
	if err != nil {
		return l.failedInfo(), err
	}
	info, err := l.appendChecked(valid, o, cfg)
	info.FlushDeferred = l.DefersFlushes()
	return info, err
}

// appendChecked sets the offsets, leader epoch and timestamp of a valid batch and stores it. The caller holds mu.
func (l *Log) appendChecked(valid validation.Result, o AppendOptions, cfg *Config) (AppendInfo, error) {
	info := l.failedInfo()
	b := valid.Batch
	nowMs := l.now()
	b.SetLastOffset(l.EndOffset() + valid.Count - 1)
	b.SetLeaderEpoch(o.LeaderEpoch)
	if cfg.MessageTimestampType == record.LogAppendTime {
		b.SetMaxTimestamp(nowMs, record.LogAppendTime)
		info.LogAppendTime = nowMs
	} else {
		b.SetMaxTimestamp(valid.MaxTimestamp, record.CreateTime)
	}
	w := pendingWrite{bytes: b, first: b.Header(), lastOffset: b.LastOffset(), maxTs: b.MaxTimestamp(), nowMs: nowMs}
	w.minTs = valid.MinTimestamp
	w.minTsKnown = true
	if err := l.prepareWrite(&w, cfg); err != nil {
		return l.failedInfo(), err
	}
	producerBatch, err := producerstate.BatchOf(w.first, b)
	if err != nil {
		return l.failedInfo(), validation.Reject(ErrInvalidRecord, "%v", err)
	}
	if producerBatch.ProducerID >= 0 && o.Origin == OriginClient {
		if stored, err := l.recognizeRetry(producerBatch, nowMs); stored.Duplicate || err != nil {
			return stored, err
		}
	}
	update, err := l.producerUpdate(producerBatch, o)
	if err != nil {
		return l.failedInfo(), err
	}
	if err := l.store(&w, update); err != nil {
		return l.failedInfo(), err
	}
	info.BaseOffset = w.first.BaseOffset
	info.LastOffset = w.lastOffset
	info.MaxTimestamp = w.maxTs
	info.LeaderEpoch = o.LeaderEpoch
	info.SizeBytes = len(b)
	return info, nil
}

// pendingWrite holds complete batches, with offsets assigned, that are about to be appended together.
type pendingWrite struct {
	bytes      []byte
	first      record.Header
	lastOffset int64
	maxTs      int64 // the largest timestamp of all batches
	minTs      int64 // the smallest CreateTime, if minTsKnown
	minTsKnown bool  // false on a follower, which does not decode the records
	lastEpoch  int32 // leader epoch of the last batch; set only on a follower
	nowMs      int64
}

// prepareWrite records the leader epoch and rolls the segment if needed. As in Kafka, both stay in effect even if the
// producer checks then reject the batch.
func (l *Log) prepareWrite(w *pendingWrite, cfg *Config) error {
	if err := l.noteEpochs(w); err != nil {
		return l.failUnlessFull("append to "+l.name, err)
	}
	if len(w.bytes) > int(cfg.SegmentBytes) {
		return validation.Reject(ErrRecordListTooLarge, "Message batch size is %d bytes in append to partition %s, "+
			"which exceeds the maximum configured segment size of %d.", len(w.bytes), l.name, cfg.SegmentBytes)
	}
	if err := l.maybeRoll(w, cfg); err != nil {
		return l.failUnlessFull("roll "+l.name, err)
	}
	return nil
}

// store writes the batches and makes them visible. update may be nil. The order of the steps matters:
//
//   - The producer state changes before the log end offset moves. Otherwise a read_committed consumer could see the
//     first batch of a transaction before that transaction holds back the last stable offset.
//   - The log end offset moves before the transaction index is written, so that an error in that step cannot cause
//     offsets to be assigned twice.
func (l *Log) store(w *pendingWrite, update *producerstate.Update) error {
	pos := l.view.Load().endPos
	if err := l.appendToSegment(w, pos); err != nil {
		return l.failUnlessFull("append to "+l.name, err)
	}
	l.clearDiskFull()
	if update != nil {
		l.writer.producers.Apply(update)
		l.refreshFirstUnstable() // a marker takes effect only when the high watermark passes it
	}
	v := *l.view.Load()
	v.end = w.lastOffset + 1
	v.endPos = pos + int64(len(w.bytes))
	l.requireFlush(v.end)
	l.view.Store(&v)
	if update != nil {
		for _, done := range update.Completed() {
			if err := l.completeTxn(l.writer.active.Segment, done); err != nil {
				return l.fail("append to "+l.name, err)
			}
		}
	}
	l.writer.producers.SetEndOffset(v.end)
	if l.HasPeers() { // only a log with other replicas is truncated
		l.writer.producers.SaveIfDue(int64(len(w.bytes)), l.highWatermark.Load())
	}
	if l.o.FlushSlots == nil && v.end-l.RecoveryPoint() >= l.config().FlushMessages {
		if err := l.flushLocked(v.end); err != nil {
			return l.fail("append to "+l.name, err)
		}
	}
	l.scheduleFlush()
	return nil
}

// batchLists holds the scratch space of appendToSegment. A follower appends thousands of small batches at once.
var batchLists = sync.Pool{New: func() any { return new([]segment.Batch) }}

// appendToSegment writes and indexes the batches, which begin at pos. If the disk is full, the log stays as it was.
func (l *Log) appendToSegment(w *pendingWrite, pos int64) error {
	list := batchLists.Get().(*[]segment.Batch)
	defer batchLists.Put(list)
	batches := (*list)[:0]
	for rest := w.bytes; len(rest) > 0; {
		h, _, more, err := record.NextEntry(rest)
		if err != nil {
			return err
		}
		b := segment.BatchOf(h, pos)
		if w.minTsKnown && b.Smallest == summary.Unknown {
			b.Smallest = w.minTs
		}
		batches = append(batches, b)
		pos += int64(h.SizeBytes)
		rest = more
	}
	*list = batches
	return l.writer.active.Append(w.bytes, batches...)
}
