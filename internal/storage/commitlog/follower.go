package commitlog

import (
	"errors"
	"fmt"
	"math"

	"tidemark/internal/storage/commitlog/validation"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
)

// AppendAsFollower appends batches exactly as the leader stored them, and checks only framing, checksums and order. It
// ignores an incomplete last batch, because a fetch may end anywhere. A rejection is an *AppendError with
// ErrCorruptMessage, ErrOffsetsOutOfOrder or ErrUnexpectedOffset. For I/O errors, see [ErrFailed].
func (l *Log) AppendAsFollower(batches []byte) (AppendInfo, error) {
	return l.appendFetched(batches, math.MaxInt32)
}

// appendFetched is like AppendAsFollower, but for batches fetched in the given leader epoch. It stops before the first
// batch with a higher epoch, because the sender had lost its leadership by then and may have copied records from
// another leader.
func (l *Log) appendFetched(batches []byte, epoch int32) (AppendInfo, error) {
	w, err := l.checkFetched(batches, epoch)
	if err != nil || len(w.bytes) == 0 {
		return l.failedInfo(), err
	}
	err = l.lockForAppend()
	defer l.unlock()
	if err != nil {
		return l.failedInfo(), err
	}
	if err := l.storeFetched(&w, l.config()); err != nil {
		return l.failedInfo(), err
	}
	info := l.failedInfo()
	info.BaseOffset = w.first.BaseOffset
	info.LastOffset = w.lastOffset
	info.MaxTimestamp = w.maxTs
	info.LeaderEpoch = w.lastEpoch
	info.SizeBytes = len(w.bytes)
	return info, nil
}

// storeFetched appends batches that checkFetched has checked. The caller holds mu.
func (l *Log) storeFetched(w *pendingWrite, cfg *Config) error {
	if end := l.EndOffset(); w.first.BaseOffset < end {
		return validation.Reject(ErrUnexpectedOffset, "Unexpected offset in append to %s. First offset %d is less "+
			"than the next offset %d. Last offset in append: %d. Log start offset = %d",
			l.name, w.first.BaseOffset, end, w.lastOffset, l.StartOffset())
	}
	if err := l.prepareWrite(w, cfg); err != nil {
		return err
	}
	update, err := l.followerUpdate(w.bytes)
	if err != nil {
		return err
	}
	return l.store(w, update)
}

// checkFetched checks the batches and selects the complete ones up to the given leader epoch.
func (l *Log) checkFetched(batches []byte, epoch int32) (pendingWrite, error) {
	w := pendingWrite{lastOffset: -1, maxTs: record.NoTimestamp, nowMs: l.now()}
	for rest := batches; len(rest) > 0; {
		h, entry, more, err := record.NextEntry(rest)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err != nil {
			return w, validation.Reject(ErrCorruptMessage, "Record is corrupt in topic partition %s: %v", l.name, err)
		}
		if h.Magic >= 2 && h.LeaderEpoch > epoch {
			l.o.Logger.Info("ignoring fetched batches from a later leader epoch", "offset", h.BaseOffset,
				"epoch", h.LeaderEpoch, "fetched_in", epoch)
			break
		}
		if !record.ValidCRC(entry) {
			return w, validation.Reject(ErrCorruptMessage,
				"Record is corrupt (stored crc = %d) in topic partition %s.", h.CRC, l.name)
		}
		if w.first.SizeBytes == 0 {
			w.first = h
		} else if h.LastOffset <= w.lastOffset {
			return w, validation.Reject(ErrOffsetsOutOfOrder, "Out of order offsets found in append to %s: %d after %d",
				l.name, h.LastOffset, w.lastOffset)
		}
		w.lastOffset = h.LastOffset
		w.maxTs = max(w.maxTs, h.MaxTimestamp)
		w.lastEpoch = h.LeaderEpoch
		rest = more
		w.bytes = batches[:len(batches)-len(rest)]
	}
	return w, nil
}

func (l *Log) followerUpdate(batches []byte) (*producerstate.Update, error) {
	update := l.writer.producers.Begin(producerstate.Replication)
	for rest := batches; len(rest) > 0; {
		h, entry, more, err := record.NextEntry(rest)
		if err != nil {
			return nil, fmt.Errorf("append to %s: %w", l.name, err)
		}
		rest = more
		if !h.HasProducerID() {
			continue
		}
		b, err := producerstate.BatchOf(h, entry)
		if err != nil {
			return nil, validation.Reject(ErrCorruptMessage, "%v", err)
		}
		if err := update.Add(b); err != nil {
			return nil, err
		}
	}
	return update, nil
}
