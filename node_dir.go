package tidemark

import (
	"fmt"
	"path/filepath"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
)

// rejectNodeDir rejects the log directory of a Kafka node. At its next startup, the node would treat any partition
// created here as a stray.
func (s *Store) rejectNodeDir() error {
	for _, name := range []string{layout.MetaPropertiesFile, layout.MetadataDir} {
		if _, err := s.fs.Stat(filepath.Join(s.dir, name)); err == nil {
			return fmt.Errorf("open %s: found %s: %w", s.dir, name, ErrOfNode)
		}
	}
	return nil
}

// rejectTiered rejects logs whose oldest records are in remote storage. A Store would drop their older leader epochs
// and their start offsets, and the broker would then delete the remote segments.
func (s *Store) rejectTiered() error {
	name := filepath.Join(s.dir, checkpoint.LogStartOffsetFile)
	starts, _ := checkpoint.ReadOffsets(s.fs, name) // logdir.Manager.Load handles an unreadable file
	for tp, start := range starts {
		if logdir.StartsInTier(s.fs, filepath.Join(s.dir, tp.String()), start) {
			return fmt.Errorf("open %s: the log of %s begins in remote storage (to abandon those records, delete %s): %w",
				s.dir, tp, name, ErrOfNode)
		}
	}
	return nil
}
