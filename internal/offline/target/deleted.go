package target

import (
	"errors"
	"path/filepath"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// DeletedStart returns the log start offset of a deleted partition, which the checkpoint file no longer has. Tidemark
// leaves it in a start marker.
//
// Kafka does not, but DeleteRecords also moves the first entry of leader-epoch-checkpoint. That entry counts only if
// the record before it has the same epoch, because otherwise the file may merely lack the earlier epochs.
func DeletedStart(fsys vfs.FS, dir string) (int64, error) {
	segments, err := Target{Dir: dir}.ListSegments(fsys)
	if len(segments) == 0 {
		return 0, err
	}
	start := max(segments[0].Base, logdir.MarkedStart(fsys, dir))
	epochs, err := checkpoint.OpenLeaderEpochs(fsys, filepath.Join(dir, layout.LeaderEpochFile))
	if errors.As(err, new(*checkpoint.MalformedError)) {
		return start, nil
	}
	if err != nil {
		return 0, err
	}
	first, known := epochs.Earliest()
	if !known || first.StartOffset <= start {
		return start, nil
	}
	before := first.StartOffset - 1
	c := rawlog.NewCursor(fsys, segments[rawlog.SegmentFor(segments, before):],
		rawlog.Options{From: before, OnCorruption: rawlog.AlreadyReported})
	defer c.Close()
	if c.Next() && c.Header().BaseOffset <= before && c.Header().LeaderEpoch == first.Epoch {
		start = first.StartOffset
	}
	return start, c.Err()
}
