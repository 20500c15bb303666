package commitlog

import (
	"bytes"
	"errors"
	"io"

	"tidemark/internal/storage/segment"
)

// sectorBytes is the smallest unit that a disk writes atomically.
const sectorBytes = 512

// truncateTornWrite truncates the only replica of a log with flush.messages=1 where a power loss interrupted a group
// commit. The disk may have written a later batch of the group but not an earlier one. None of them was acknowledged,
// and keeping the hole as corruption would stop consumers and coordinators there.
//
// Corruption counts as a torn write only if it is in the last segment with batches, lies above both checkpoints, and
// contains a sector that was never written.
func (l *Log) truncateTornWrite() error {
	if l.o.Clean || l.o.refetches() || l.o.FlushSlots == nil || l.o.Config.FlushMessages != 1 {
		return nil
	}
	v := l.view.Load()
	s := v.segments[max(v.floor(v.end-1), 0)]
	for _, c := range s.Corruption() {
		if c.From < max(l.o.RecoveryPoint, l.o.HighWatermark) {
			continue
		}
		torn, err := hasUnwrittenSector(s.Log(), c)
		if err != nil {
			return err
		}
		if torn {
			l.o.Logger.Error("a crash seems to have interrupted a flush; moving the records from the torn write on to "+
				"cut-* files; if the disk lost the sector after the flush instead, they may have been acknowledged",
				"offset", c.From, "end", v.end)
			err = l.TruncateReplica(c.From, true)
			l.opening.segments = l.view.Load().segments // Open releases these after an error
			return err
		}
	}
	return nil
}

// hasUnwrittenSector reports whether a sector of a corrupt range holds only zeros. The first sector may begin with
// earlier batches.
func hasUnwrittenSector(log io.ReaderAt, c segment.Corruption) (bool, error) {
	var sector, zeros [sectorBytes]byte
	for pos, n := c.Pos, int64(0); pos < c.End; pos += n {
		n = sectorBytes - pos%sectorBytes
		if n < 8 && c.From>>(64-8*n) == 0 {
			continue // these bytes are the leading zeros of the base offset
		}
		got, err := log.ReadAt(sector[:n], pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		if bytes.Equal(sector[:got], zeros[:n]) {
			return true, nil
		}
	}
	return false, nil
}
