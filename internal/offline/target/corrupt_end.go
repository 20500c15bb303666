package target

import (
	"encoding/binary"
	"os"
	"path/filepath"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// CheckEnd returns an omission if a log in a directory ends before a corrupt batch, or else nil. A reader takes such a
// batch for an unfinished write and ignores it, which is right only after a crash or while a broker is writing.
func CheckEnd(t Target, log *commitlog.Reader) (*Omission, error) {
	segments, err := log.Outline()
	if err != nil {
		return nil, err
	}
	last := segments[len(segments)-1]
	name := filepath.Join(log.Dir(), layout.FileName(last.BaseOffset, layout.Log))
	info, err := log.FS().Stat(name)
	if err != nil || info.Size() <= last.SizeBytes {
		return nil, err
	}
	file, err := log.FS().OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	tail := batchlog.BadRange{Log: file, Size: info.Size(), Pos: last.SizeBytes, End: info.Size(), Offset: last.NextOffset}
	if lost, err := holdsRecords(t, log, tail); err != nil || !lost {
		return nil, err
	}
	return new(t.OmitOffsets(Corrupt, tail.Offset, -1, "the last batch is corrupt, so the records from offset %d on "+
		"cannot be read; run tidemark log verify", tail.Offset)), nil
}

// holdsRecords reports whether the bytes after the end of a log were once written completely.
func holdsRecords(t Target, log *commitlog.Reader, tail batchlog.BadRange) (bool, error) {
	running, _, _ := LockHolder(log.FS(), t.LogDir) // if that is unknown, the bytes decide
	var flushedTo int64
	var clean bool
	if t.LogDir != "" && t.State == layout.Live {
		points, _ := t.ReadCheckpoint(log.FS(), checkpoint.RecoveryPointFile)
		flushedTo = points[t.TopicPartition()]
		_, err := log.FS().Stat(filepath.Join(t.LogDir, layout.CleanShutdownFile))
		clean = err == nil
	}
	if running && t.State == layout.Live { // the broker may have finished the write since the log was opened
		return flushedTo > tail.Offset && !startsWithValidBatch(tail), nil
	}
	if flushedTo > tail.Offset {
		return true, nil
	}
	if zeros, err := segment.ZerosOnly(tail.Log, tail.Pos, tail.End); zeros || err != nil || clean {
		return !zeros, err
	}
	if torn, err := tail.IsTorn(); torn || err != nil {
		return false, err
	}
	// After a power loss, a file can also end in unrelated data.
	var baseOffset [8]byte
	_, err := tail.Log.ReadAt(baseOffset[:], tail.Pos)
	return int64(binary.BigEndian.Uint64(baseOffset[:])) == tail.Offset, err
}

func startsWithValidBatch(tail batchlog.BadRange) bool {
	sc := record.NewScanner(tail.Log, tail.Pos, tail.End)
	if !sc.Next() {
		return false
	}
	batch := make([]byte, sc.Header().SizeBytes)
	_, err := tail.Log.ReadAt(batch, tail.Pos)
	return err == nil && record.ValidCRC(batch)
}
