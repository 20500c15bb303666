package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
)

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// notCreated cleans up after a failed Create. If the disk is merely full, it removes the folder and the directory stays
// online. If part of the folder may remain, the partition must not be created elsewhere, because the next start would
// find it twice.
func (s *Set) notCreated(d *directory, tp checkpoint.TopicPartition, path string, err error) error {
	if errors.Is(err, fs.ErrExist) { // a broken link has the partition's name
		s.opts.Logger.Error("partition cannot be made: remove what has its name, or mount the disk that it leads to",
			"partition", tp.String(), "folder", path, "error", err)
		return &OfflineError{Dir: d.path, Cause: err}
	}
	if commitlog.IsFull(err) {
		rerr := removeFolder(s.opts.FS, path)
		if rerr == nil {
			return &OfflineError{Dir: d.path, Cause: err}
		}
		err = fmt.Errorf("%w, after %s", rerr, err.Error()) // must no longer count as a full disk
	}
	s.mu.Lock()
	s.begun[tp] = d
	s.mu.Unlock()
	s.fail(d, err)
	return &OfflineError{Dir: d.path, Cause: err}
}

// inFailed returns an *OfflineError if a failed directory holds the partition or the remains of a failed Create. A new
// log elsewhere would be empty, and the next start would find the partition twice.
func (s *Set) inFailed(tp checkpoint.TopicPartition) error {
	s.mu.RLock()
	begun := s.begun[tp]
	var failed []*directory
	for _, d := range s.dirs {
		if d.failure != nil {
			failed = append(failed, d)
		}
	}
	s.mu.RUnlock()
	for _, d := range failed {
		_, err := s.opts.FS.Stat(filepath.Join(d.path, tp.String()))
		if d == begun || err == nil {
			return &OfflineError{Dir: d.path, Cause: s.failureOf(d)}
		}
	}
	return nil
}

func (s *Set) failureOf(d *directory) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return d.failure
}

// Delete removes a partition and its -future copy from the set, and renames their folders. The files are removed after
// log.segment.delete.delay.ms; as in Kafka, the topic's file.delete.delay.ms does not apply. Reads in progress keep
// their segments.
//
// Errors: ErrUnknownPartition; *OfflineError, also for an I/O error, which takes the directory offline.
func (s *Set) Delete(tp checkpoint.TopicPartition) error {
	return s.DeleteAll([]checkpoint.TopicPartition{tp})[0]
}

// DeleteAll deletes partitions and syncs each directory once. It returns the errors in the order of the partitions.
func (s *Set) DeleteAll(tps []checkpoint.TopicPartition) []error {
	return s.withdrawAll(tps, deleteMark)
}

// Strand takes a partition out of the set and renames its folder as stray: the cluster does not assign it here.
// Its files stay. Errors as Delete.
func (s *Set) Strand(tp checkpoint.TopicPartition) error {
	return s.withdrawAll([]checkpoint.TopicPartition{tp}, strayMark)[0]
}

func (s *Set) withdrawAll(tps []checkpoint.TopicPartition, mark string) []error {
	errs := make([]error, len(tps))
	in := make([]*directory, len(tps))
	gone := map[*directory][]checkpoint.TopicPartition{}
	synced := map[*directory]error{}
	for i, tp := range tps {
		if in[i], errs[i] = s.withdraw(tp, mark); in[i] != nil {
			gone[in[i]] = append(gone[in[i]], tp)
		}
		if d, _ := s.withdrawCopy(tp, mark); d != nil { // on error, the copy's directory is already offline
			gone[d] = append(gone[d], tp)
		}
	}
	for d, names := range gone {
		s.cleaner.Forget(d.path, names...)
		synced[d] = s.syncRenamed(d)
	}
	for i := range errs {
		if errs[i] == nil {
			errs[i] = synced[in[i]]
		}
	}
	return errs
}

// syncRenamed makes the new names of folders durable.
func (s *Set) syncRenamed(d *directory) error {
	if err := s.opts.FS.SyncDir(d.path); err != nil {
		s.fail(d, err)
		return &OfflineError{Dir: d.path, Cause: err}
	}
	return nil
}

// withdraw removes a partition from the set and renames its folder. It returns the directory, or nil if nothing was
// removed. The caller must sync the directory and call the cleaner's Forget.
func (s *Set) withdraw(tp checkpoint.TopicPartition, mark string) (*directory, error) {
	if _, err := s.Log(tp); err != nil {
		return nil, err
	}
	s.mu.Lock()
	e, ok := s.logs[tp]
	delete(s.logs, tp)
	s.mu.Unlock()
	if !ok {
		return nil, ErrUnknownPartition
	}
	defer s.cleaner.Pause(tp)()
	return e.dir, s.rename(tp, e, mark)
}

// discard closes a withdrawn log, renames its folder to -delete and schedules the removal.
func (s *Set) rename(tp checkpoint.TopicPartition, e *entry, mark string) error {
	// Close before renaming. Otherwise a background flush would miss its files and take the directory offline.
	closeLog := e.log.Abandon
	if mark != deleteMark {
		closeLog = e.log.Close
	}
	if err := closeLog(); err != nil {
		s.opts.Logger.Warn("close a partition that is taken out", "partition", tp.String(), "error", err)
	}
	marked := filepath.Join(e.dir.path, markedFolder(tp, s.opts.NewID(), mark))
	if err := s.renameFolder(e.log.Dir(), marked); err != nil {
		s.fail(e.dir, err)
		return &OfflineError{Dir: e.dir.path, Cause: err}
	}
	e.log.SetDir(marked)
	if mark == deleteMark {
		s.removeLater(e.dir, marked, s.removalDelay(e.dir, s.settings().DeleteDelay))
	}
	return nil
}

func (s *Set) removeLater(d *directory, folder string, delay time.Duration) {
	s.afterOnDisk(delay, func() {
		if err := removeFolder(s.opts.FS, folder); err != nil {
			s.fail(d, fmt.Errorf("remove deleted partition: %w", err))
		}
	})
}

// PartitionFolder locates a partition on disk.
type PartitionFolder struct {
	Path      string
	Partition checkpoint.TopicPartition
	Err       error // set if the folder is a broken link
}

// Folders lists the live partition folders, including links. It may be called before Load. If one of several
// directories cannot be listed, that directory goes offline.
func (s *Set) Folders() ([]PartitionFolder, error) {
	var out []PartitionFolder
	for _, d := range s.all() {
		if s.failed(d) {
			continue
		}
		entries, err := d.fs.ReadDir(d.path)
		if isNotExist(err) {
			continue // a new directory
		}
		if err != nil && len(s.opts.Dirs) > 1 {
			s.fail(d, fmt.Errorf("list log directory: %w", err))
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list log directory: %w", err)
		}
		for _, e := range entries {
			tp, mark, ok := parseFolder(e.Name())
			if !ok || mark != "" || e.Name() == MetadataFolder {
				continue
			}
			if isFolder, _, err := d.folderOf(e); isFolder || err != nil {
				out = append(out, PartitionFolder{Path: filepath.Join(d.path, e.Name()), Partition: tp, Err: err})
			}
		}
	}
	return out, nil
}
