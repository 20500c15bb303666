package commitlog

import (
	"errors"

	"tidemark/internal/producerstate"
	"tidemark/internal/segment"
	"tidemark/record"
)

// Origin says who appends: it decides which checks a batch must pass.
type Origin uint8

// The origins of a batch.
const (
	OriginClient      Origin = iota // a produce request: every check
	OriginCoordinator               // a group or transaction coordinator, markers among them
	OriginRaft                      // the leader of the metadata log: the epoch in the batch must be the caller's
)

// AppendOptions describe one append on the leader.
type AppendOptions struct {
	LeaderEpoch int32
	Origin      Origin
	// VerifiedTransaction says that the transaction coordinator confirmed this partition as part of the
	// producer's open transaction.
	VerifiedTransaction bool
	// TransactionVersion is the version of the transaction that a marker ends; from 2 on its epoch must be above
	// the producer's last (KIP-890). The log does not tell it.
	TransactionVersion int16
}

// AppendInfo tells what became of appended batches. On an error every offset in it is -1 except LogStartOffset.
type AppendInfo struct {
	BaseOffset     int64
	LastOffset     int64
	LogAppendTime  int64 // ms; -1 on CreateTime topics, except for duplicates: the stored batch's largest timestamp
	LogStartOffset int64
	MaxTimestamp   int64 // ms, the largest timestamp stored; -1: none
	LeaderEpoch    int32 // of the last batch; -1: none
	SizeBytes      int   // appended to the log; 0 for a duplicate
	// Duplicate says that the batch had been appended before; the offsets are those of the stored batch.
	Duplicate bool
	// RecordErrors are the records for which the batch was refused, in order.
	RecordErrors []RecordError
}

// noInfo is the result of an append that failed.
func (l *Log) failedInfo() AppendInfo {
	return AppendInfo{
		BaseOffset: -1, LastOffset: -1, LogAppendTime: -1, MaxTimestamp: -1, LeaderEpoch: -1,
		LogStartOffset: l.StartOffset(),
	}
}

// AppendAsLeader checks one magic-2 batch, gives it offsets and appends it. The bytes of batch are rewritten: base
// offset, leader epoch and, where the topic asks for it, timestamp; they are not kept.
//
// A batch that its producer sent before is not appended again: the result tells of the first time. A refused batch
// is an *AppendError, or a *producerstate error for its sequence number, epoch or transaction; nothing was appended
// then, though a segment may have been rolled. After an error of the disk, see [ErrFailed]. It blocks while another
// append is under way.
func (l *Log) AppendAsLeader(batch []byte, o AppendOptions) (AppendInfo, error) {
	cfg := l.cfg.Load()
	c := checker{cfg: cfg, name: l.name, opts: o, nowMs: l.now(),
		decode: record.IterOptions{MaxBytes: l.o.MaxDecompressedBytes, Memory: l.o.Memory}}
	good, err := c.check(batch)
	if err != nil {
		info := l.failedInfo()
		var refused *AppendError
		if errors.As(err, &refused) {
			info.RecordErrors = refused.RecordErrors
		}
		return info, err
	}
	l.mu.Lock()
	defer l.unlock()
	if err := l.writable(); err != nil {
		return l.failedInfo(), err
	}
	return l.appendChecked(good, o, cfg)
}

// appendChecked gives a batch what depends on the log, and stores it.
func (l *Log) appendChecked(g checked, o AppendOptions, cfg *Config) (AppendInfo, error) {
	info := l.failedInfo()
	b := g.batch
	nowMs := l.now()
	b.SetLastOffset(l.EndOffset() + g.count - 1)
	b.SetLeaderEpoch(o.LeaderEpoch)
	if cfg.MessageTimestampType == record.LogAppendTime {
		b.SetMaxTimestamp(nowMs, record.LogAppendTime)
		info.LogAppendTime = nowMs
	} else {
		b.SetMaxTimestamp(g.maxTs, record.CreateTime)
	}
	w := write{bytes: b, first: b.Header(), lastOffset: b.LastOffset(), maxTs: b.MaxTimestamp(), nowMs: nowMs}
	if err := l.prepareWrite(&w, cfg); err != nil {
		return l.failedInfo(), err
	}
	pb, err := ProducerBatch(w.first, b)
	if err != nil {
		return l.failedInfo(), reject(ErrInvalidRecord, "%v", err)
	}
	if pb.ProducerID >= 0 && o.Origin == OriginClient {
		if stored, ok := l.writer.producers.Duplicate(pb); ok {
			return l.duplicate(stored, info), nil
		}
	}
	update, err := l.producerUpdate(pb, o)
	if err != nil {
		return l.failedInfo(), err
	}
	if err := l.store(&w, update); err != nil {
		return l.failedInfo(), err
	}
	info.BaseOffset, info.LastOffset = w.first.BaseOffset, w.lastOffset
	info.MaxTimestamp, info.LeaderEpoch, info.SizeBytes = w.maxTs, o.LeaderEpoch, len(b)
	return info, nil
}

// duplicate is the answer for a batch that was appended before.
//
// Kafka: the append time is the stored batch's largest timestamp, on CreateTime topics too.
func (l *Log) duplicate(stored producerstate.StoredBatch, info AppendInfo) AppendInfo {
	info.Duplicate = true
	info.BaseOffset, info.LastOffset = stored.BaseOffset(), stored.LastOffset
	info.LogAppendTime = stored.Timestamp
	info.LogStartOffset = l.StartOffset()
	return info
}

// write is one append of whole batches that have their offsets.
type write struct {
	bytes      []byte
	first      record.Header
	lastOffset int64
	maxTs      int64 // the largest of the batches
	lastEpoch  int32 // leader epoch of the last batch; a follower's only
	nowMs      int64
	segment    *segment.Segment
	pos        int64
}

// before does what comes before the producers' turn: the leader epoch is noted, the batches have a segment to go to. A
// batch that is refused after it has left these traces, as in Kafka.
func (l *Log) prepareWrite(w *write, cfg *Config) error {
	if err := l.noteEpochs(w); err != nil {
		return l.failUnlessFull("append to "+l.name, err)
	}
	if len(w.bytes) > int(cfg.SegmentBytes) {
		return reject(ErrRecordListTooLarge, "Message batch size is %d bytes in append to partition %s, "+
			"which exceeds the maximum configured segment size of %d.", len(w.bytes), l.name, cfg.SegmentBytes)
	}
	if err := l.maybeRoll(w, cfg); err != nil {
		return l.failUnlessFull("roll "+l.name, err)
	}
	w.segment = l.view.Load().active()
	w.pos = l.view.Load().endPos
	return nil
}

// store writes the batches and makes them visible. The log end offset moves before the transaction index is written,
// so that an error there cannot make offsets be given twice.
func (l *Log) store(w *write, update *producerstate.Update) error {
	what := "append to " + l.name
	savepoint, err := w.segment.Savepoint()
	if err != nil {
		return l.fail(what, err)
	}
	pos, err := w.segment.Write(w.bytes, w.first.MaxTimestamp)
	if err == nil {
		err = l.index(w, pos)
	}
	if err != nil {
		return l.undo(w, savepoint, what, err)
	}
	l.clearDiskFull()
	v := *l.view.Load()
	v.end, v.endPos = w.lastOffset+1, pos+int64(len(w.bytes))
	l.view.Store(&v)
	if update != nil {
		l.writer.producers.Apply(update)
		for _, done := range update.Completed() {
			if err := l.completeTxn(w.segment, done); err != nil {
				return l.fail(what, err)
			}
		}
	}
	l.writer.producers.SetEndOffset(v.end)
	l.refreshFirstUnstable()
	if v.end-l.RecoveryPoint() >= l.cfg.Load().FlushMessages {
		if err := l.flushLocked(v.end); err != nil {
			return l.fail(what, err)
		}
	}
	return nil
}

// index enters every batch of a write into the indexes.
func (l *Log) index(w *write, pos int64) error {
	for rest := w.bytes; len(rest) > 0; {
		h, _, more, err := record.NextEntry(rest)
		if err != nil {
			return err
		}
		if err := w.segment.Index(segment.BatchOf(h, pos)); err != nil {
			return err
		}
		pos += int64(h.SizeBytes)
		rest = more
	}
	return nil
}
