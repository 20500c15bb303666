package readonly

import (
	"cmp"
	"path/filepath"

	"tidemark/internal/offline/backup"
	"tidemark/internal/storage/format/checkpoint"
)

// A read-only broker does not start on a backup while "backup create" is running. It needs a restart after each run,
// because the run may remove expired files. Its producer state may include only the producers that have an open
// transaction.

// addBackup takes the topic configs from a backup. It also marks the partitions that have indexes as closed cleanly,
// because log recovery would read them in full.
func (f *Inventory) addBackup(v *backup.View) error {
	clean := checkpoint.Offsets{}
	for _, p := range v.Partitions {
		if f.paths[p.Name] != filepath.Join(v.Root, p.Name.String()) {
			continue
		}
		delete(f.brokerPaths, p.Name)
		indexed, err := p.IsIndexed()
		if err != nil {
			return err
		}
		if indexed {
			clean[p.Name] = 0
		}
		if err := p.CheckSizes(); err != nil {
			f.log.Warn("a partition lacks records; run tidemark backup verify", "partition", p.Name.String(), "error", err)
		}
		if p.InPoint {
			f.backupConfigs[p.Name.Topic] = p.Configs()
		} else if p.Name.Partition == 0 {
			f.log.Info("serving a topic that the last restore point does not have", "topic", p.SourceName.Topic,
				"served_as", p.Name.Topic)
		}
	}
	if !v.Point.IsComplete() {
		f.log.Warn("the restore point has omissions; tidemark backup list shows them", "point", v.Point.Number)
	}
	if len(clean) == 0 {
		return nil
	}
	return cmp.Or(checkpoint.WriteOffsets(f.fs, filepath.Join(v.Root, checkpoint.RecoveryPointFile), clean),
		checkpoint.WriteCleanShutdown(f.fs, v.Root, -1)) // only in the overlay
}
