package commitlog

import (
	"errors"
	"fmt"
	"math"

	"tidemark/internal/producerstate"
	"tidemark/record"
)

// AppendAsFollower appends batches as the leader stored them: only their order, checksums and frames are checked. Bytes
// of a last batch that is not whole are left out, for a fetch may end anywhere. Errors: *AppendError with
// ErrCorruptMessage, ErrOffsetsOutOfOrder or ErrUnexpectedOffset; errors of the disk as for [Log.AppendAsLeader].
func (l *Log) AppendAsFollower(batches []byte) (AppendInfo, error) {
	return l.AppendFetched(batches, math.MaxInt32)
}

// AppendFetched is AppendAsFollower for what was fetched in a leader epoch. The first batch of a higher epoch and all
// behind it are left out: the leader that sent them had lost its leadership meanwhile, and may have taken records from
// another one.
func (l *Log) AppendFetched(batches []byte, epoch int32) (AppendInfo, error) {
	w, err := l.followerWrite(batches, epoch)
	if err != nil || len(w.bytes) == 0 {
		return l.failedInfo(), err
	}
	l.mu.Lock()
	defer l.unlock()
	if err := l.writable(); err != nil {
		return l.failedInfo(), err
	}
	if end := l.EndOffset(); w.first.BaseOffset < end {
		return l.failedInfo(), reject(ErrUnexpectedOffset, "Unexpected offset in append to %s. First offset %d is less "+
			"than the next offset %d. Last offset in append: %d. Log start offset = %d",
			l.name, w.first.BaseOffset, end, w.lastOffset, l.StartOffset())
	}
	if err := l.prepareWrite(&w, l.cfg.Load()); err != nil {
		return l.failedInfo(), err
	}
	update, err := l.followerUpdate(w.bytes)
	if err != nil {
		return l.failedInfo(), err
	}
	if err := l.store(&w, update); err != nil {
		return l.failedInfo(), err
	}
	info := l.failedInfo()
	info.BaseOffset, info.LastOffset = w.first.BaseOffset, w.lastOffset
	info.MaxTimestamp, info.LeaderEpoch, info.SizeBytes = w.maxTs, w.lastEpoch, len(w.bytes)
	return info, nil
}

// followerWrite checks batches that a leader sent, and takes the whole ones up to a leader epoch.
func (l *Log) followerWrite(batches []byte, epoch int32) (write, error) {
	w := write{lastOffset: -1, maxTs: record.NoTimestamp, nowMs: l.now()}
	for rest := batches; len(rest) > 0; {
		h, entry, more, err := record.NextEntry(rest)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err != nil {
			return w, reject(ErrCorruptMessage, "Record is corrupt in topic partition %s: %v", l.name, err)
		}
		if h.Magic >= 2 && h.LeaderEpoch > epoch {
			l.o.Logger.Info("batches of a later leader epoch are not taken", "offset", h.BaseOffset,
				"epoch", h.LeaderEpoch, "fetched_in", epoch)
			break
		}
		if !record.ValidCRC(entry) {
			return w, reject(ErrCorruptMessage, "Record is corrupt (stored crc = %d) in topic partition %s.", h.CRC, l.name)
		}
		if w.first.SizeBytes == 0 {
			w.first = h
		} else if h.LastOffset <= w.lastOffset {
			return w, reject(ErrOffsetsOutOfOrder, "Out of order offsets found in append to %s: %d after %d",
				l.name, h.LastOffset, w.lastOffset)
		}
		w.lastOffset, w.maxTs, w.lastEpoch = h.LastOffset, max(w.maxTs, h.MaxTimestamp), h.LeaderEpoch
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
		b, err := ProducerBatch(h, entry)
		if err != nil {
			return nil, reject(ErrCorruptMessage, "%v", err)
		}
		if err := update.Add(b); err != nil {
			return nil, err
		}
	}
	return update, nil
}
