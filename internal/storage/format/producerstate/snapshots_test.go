package producerstate

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestSyncedSnapshotIsDurableOrReportsTheIOError(t *testing.T) {
	for name, write := range map[string]func(m *Manager, state []byte) error{
		"snapshot": func(m *Manager, _ []byte) error { _, _, err := m.Snapshot(true); return err },
		"add and sync": func(m *Manager, state []byte) error {
			return errors.Join(m.AddSnapshot(4, state), SyncSnapshot(m.o.FS, "/p", 4))
		},
		"restore": func(m *Manager, state []byte) error { return errors.Join(m.TruncateFully(4), m.Restore(4, state, 0)) },
	} {
		var disk *vfs.Mem
		faultfs.EachFailure(t, func() vfs.FS { disk = partitionDisk(t); return disk }, func(fsys vfs.FS) error {
			m := diskManager(t, fsys)
			replayTo(t, m, 4)
			want := stateBytes(m)
			if err := write(m, want); err != nil {
				return err
			}
			must.Succeed(t, disk.SyncDir("/p"))
			after := diskManager(t, disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0), m.Snapshots()...)
			must.Succeed(t, after.TruncateAndReload(0, 4, 0))
			if !bytes.Equal(stateBytes(after), want) || !bytes.Equal(stateBytes(m), want) {
				t.Errorf("%s: %v, and after a power loss %v", name, m.ActiveProducers(), after.ActiveProducers())
			}
			return nil
		})
	}
}

// A leftover would make a new batch look like a duplicate, or hold back the last stable offset forever.
func TestTruncationLeavesNoLaterStateOrSnapshot(t *testing.T) {
	for name, truncate := range map[string]func(*Manager) error{
		"partly": func(m *Manager) error { return m.TruncateAndReload(2, 3, 0) },
		"fully":  func(m *Manager) error { return m.TruncateFully(2) },
	} {
		var disk *vfs.Mem
		faultfs.EachFailure(t, func() vfs.FS { disk = partitionDisk(t); return disk }, func(fsys vfs.FS) error {
			m := diskManager(t, fsys)
			must.Succeed(t, appendAs(m, Client, txn(data(1, 0, 0, 1, 5))))
			_, _, err := m.Snapshot(false)
			if err := errors.Join(err, truncate(m)); err != nil {
				return err
			}
			files, err := disk.ReadDir("/p")
			if _, open := m.FirstUnstableOffset(); open || m.Len() > 0 || m.EndOffset() != 2 || len(files) > 0 {
				t.Errorf("%s: open %v, %d producers, end %d, %d files", name, open, m.Len(), m.EndOffset(), len(files))
			}
			return err
		})
	}
}

func TestOldestOpenTransactionSurvivesACopy(t *testing.T) {
	disk := partitionDisk(t)
	m, adopted := diskManager(t, disk), diskManager(t, disk)
	for _, b := range []Batch{txn(data(5, 0, 0, 1, 0)), txn(data(6, 0, 0, 1, 1)), end(6, 0, 2, true, 0)} {
		must.Succeed(t, appendAs(m, Coordinator, b))
	}
	replayTo(t, adopted, 3)
	_, _, err := adopted.Snapshot(false)
	must.Succeed(t, err)
	adopted.Adopt(m)
	_, _, err = adopted.Snapshot(false)
	loaded := diskManager(t, disk, 3, 1)
	must.Succeed(t, errors.Join(err, loaded.TruncateAndReload(0, 3, 0)))
	for i, c := range []*Manager{m, adopted, loaded} {
		if first, open := c.FirstUnstableOffset(); !open || first != 0 || !slices.Equal(stateBytes(c), stateBytes(m)) {
			t.Errorf("state %d: first unstable offset %d, %v, producers %v", i, first, open, c.ActiveProducers())
		}
	}
	if first, err := OldestOpenTxn(stateBytes(m)); first != 0 || err != nil {
		t.Errorf("oldest open transaction of the snapshot: %d, %v", first, err)
	}
}

func TestTornSnapshotIsRejected(t *testing.T) {
	m := diskManager(t, nil)
	replayTo(t, m, 2)
	for n := range stateBytes(m) {
		if _, err := OldestOpenTxn(slices.Clip(stateBytes(m)[:n])); !errors.As(err, new(*CorruptSnapshotError)) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
}
