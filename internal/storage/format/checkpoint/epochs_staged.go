package checkpoint

import (
	"fmt"
	"slices"

	"tidemark/vfs"
)

// StagedEpochs is [LeaderEpochs.Flush] in steps, so that many files can share their two syncs: Stage, a sync of the
// whole file system, Install, another such sync, and Confirm.
//
// No lock is held between the steps, and the epochs stay dirty until Confirm. An append therefore never waits for the
// shared syncs: it calls Flush, which takes the write over and turns the remaining steps into no-ops.
type StagedEpochs struct {
	owner   *LeaderEpochs
	entries []EpochEntry
}

// Stage writes the temporary file without a sync. It returns nil if the entries have not changed.
func (l *LeaderEpochs) Stage() (*StagedEpochs, error) {
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	if !l.Dirty() {
		return nil, nil
	}
	s := &StagedEpochs{owner: l, entries: l.Entries()}
	l.staged = nil
	if err := vfs.StageFile(l.fsys, l.name, FormatEpochs(s.entries)); err != nil {
		return nil, fmt.Errorf("write checkpoint: %w", err)
	}
	l.staged = s
	return s, nil
}

// Install renames the temporary file, which must already be durable.
func (s *StagedEpochs) Install() error {
	l := s.owner
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	if l.staged != s {
		return nil
	}
	if err := vfs.InstallFile(l.fsys, l.name); err != nil {
		l.staged = nil
		return fmt.Errorf("write checkpoint: %w", err)
	}
	return nil
}

// Confirm records that the rename is durable. The epochs stay dirty if they have changed since Stage.
func (s *StagedEpochs) Confirm() {
	l := s.owner
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	if l.staged != s {
		return
	}
	l.staged = nil
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dirty = !slices.Equal(l.entries, s.entries)
}
