package producerstate

import "tidemark/internal/storage/format/layout"

// IsEmpty means that neither a producer nor an unreplicated transaction is known.
func (m *Manager) IsEmpty() bool { return m.producers.size == 0 && len(m.unreplicated) == 0 }

// DeleteSnapshotsBefore deletes the snapshots of smaller offsets. Errors are those
// of the disk.
func (m *Manager) DeleteSnapshotsBefore(offset int64) error {
	for _, s := range m.Snapshots() {
		if s < offset {
			if err := m.DeleteSnapshot(s); err != nil {
				return err
			}
		}
	}
	return nil
}

func parseSnapshotName(name string) (offset int64, ok bool) {
	offset, suffix, ok := layout.ParseFile(name)
	return offset, ok && suffix == layout.Snapshot
}
