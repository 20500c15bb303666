package verify

import (
	"path/filepath"

	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/logdir"
)

func (v *verifier) inBackup(partitionDir string) bool {
	return logdir.IsBackup(v.fs, filepath.Dir(target.Absolute(partitionDir)))
}

// normalInBackup reports whether a finding only describes the layout of a backup. A backup has its own kind of index
// files, and only its manifests show whether a gap in the offsets is a loss.
func (v *verifier) normalInBackup(f Finding) bool {
	switch f.Kind {
	case FolderName:
		return v.inBackup(f.File)
	case Strange:
		return filepath.Base(f.File) == backup.ProgressFile || filepath.Ext(f.File) == backup.IndexSuffix
	case IndexMissing, TimeMissing, TxnMissing, SnapshotMissing, EpochsMissing, OffsetGap:
		return v.inBackup(filepath.Dir(f.File))
	}
	return false
}
