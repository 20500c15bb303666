package logdir

import (
	"context"
	"fmt"
	"path/filepath"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
)

// aside is what the directories hold besides the partitions that are served. Set.mu guards it.
type aside struct {
	// copies are the logs in -future folders: a Kafka that was stopped while it moved a partition to another directory
	// goes on with them. Nothing is appended to them here.
	copies map[checkpoint.TopicPartition]*entry
	// away are the partitions whose folder is a link that cannot be followed.
	away map[checkpoint.TopicPartition]*away
	// unclean names, by directory, a folder of which is not known whether it is in order. The directory gets no clean
	// marker, so that the next start recovers it.
	unclean map[*directory]string
}

type away struct {
	dir *directory
	err error
}

func newAside() aside {
	return aside{copies: map[checkpoint.TopicPartition]*entry{}, away: map[checkpoint.TopicPartition]*away{},
		unclean: map[*directory]string{}}
}

// leaveUnclean keeps the clean marker from a directory.
func (s *Set) leaveUnclean(d *directory, folder string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unclean[d] = folder
}

// sortFolders tells the folders of partitions, to be served, from the others that must be in order before the
// directory may be called clean. Deleted ones are removed when their delay has passed.
func (s *Set) sortFolders(folders []found, assign Assign) (partitions, others []found) {
	served := map[checkpoint.TopicPartition]bool{}
	for _, f := range folders {
		if f.mark == "" {
			served[f.tp] = true
		}
	}
	for _, f := range folders {
		switch {
		case s.failed(f.dir):
		case f.mark == deleteMark:
			s.removeLater(f.dir, f.path(), s.removalDelay(f.dir, s.settings().DeleteDelay))
		case f.broken != nil:
			s.noteBroken(f)
		case f.mark == "":
			partitions = append(partitions, f)
		case f.mark == futureMark && !served[f.tp] && s.promote(&f, assign):
			served[f.tp] = true
			partitions = append(partitions, f)
		default:
			others = append(others, f)
		}
	}
	return partitions, others
}

// noteBroken leaves out a folder that cannot be reached. Its partition is not made a second time: the disk behind the
// link may come back.
func (s *Set) noteBroken(f found) {
	if !f.dir.clean.Found {
		s.leaveUnclean(f.dir, f.folder)
	}
	if f.mark == "" {
		s.mu.Lock()
		s.away[f.tp] = &away{dir: f.dir, err: f.broken}
		s.mu.Unlock()
	}
	s.opts.Logger.Error("the folder of a partition is a link that cannot be followed: the partition is offline until a "+
		"start finds what it leads to", "partition", f.tp.String(), "folder", f.path(), "error", f.broken)
}

// outOfReach is an *OfflineError where the folder of a partition is a link that cannot be followed.
func (s *Set) outOfReach(tp checkpoint.TopicPartition) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if a := s.away[tp]; a != nil {
		return &OfflineError{Dir: a.dir.path, Cause: a.err}
	}
	return nil
}

// promote makes a copy the partition's log where the cluster has moved the partition to the copy's directory and there
// is no other log of it: the disk that it came from was lost before the copy got its name.
func (s *Set) promote(f *found, assign Assign) bool {
	a, err := s.assignment(*f, assign)
	if err != nil || !a.Assigned || a.Directory != f.dir.meta.DirectoryID || a.Directory == [16]byte{} {
		return false
	}
	plain := filepath.Join(f.dir.path, f.tp.String())
	err = s.renameFolder(f.path(), plain)
	if err == nil {
		err = s.opts.FS.SyncDir(f.dir.path)
	}
	if err != nil {
		s.fail(f.dir, err)
		return false
	}
	s.opts.Logger.Warn("a partition is served from its copy in the log directory that it was being moved to: there is no "+
		"other log of it", "partition", f.tp.String(), "folder", plain)
	f.folder, f.mark = f.tp.String(), ""
	return true
}

// loadOther recovers the log in a folder that is not served, unless the directory is clean, and keeps it when it is a
// copy. One that cannot be loaded is left alone.
func (s *Set) loadOther(ctx context.Context, f found, assign Assign) error {
	s.progress.begun.Add(1)
	if err := ctx.Err(); err != nil {
		return err
	}
	if s.failed(f.dir) {
		return nil
	}
	a, err := s.assignment(f, assign)
	copied := err == nil && f.mark == futureMark && a.Assigned
	if copied {
		s.opts.Logger.Warn("a partition was being moved to another log directory: the copy stays as it is until Kafka "+
			"goes on with it", "partition", f.tp.String(), "folder", f.path())
	} else {
		s.opts.Logger.Warn("folder left alone: it holds no partition of this node", "dir", f.dir.path, "folder", f.folder)
	}
	if !copied && f.dir.clean.Found {
		return nil
	}
	if err == nil {
		err = s.recoverOther(f, a, copied)
	}
	if err != nil {
		s.leaveUnclean(f.dir, f.folder)
		s.opts.Logger.Error("a folder that is not served cannot be loaded", "folder", f.path(), "error", err)
	}
	return nil
}

func (s *Set) recoverOther(f found, a Assignment, copied bool) error {
	log, whole, err := s.openLog(f, a)
	if err != nil {
		return err
	}
	if !copied {
		return log.Close()
	}
	return s.keepCopy(f, &entry{log: log, dir: f.dir, whole: whole})
}

// keepCopy takes a copy into the set. Kafka trusts it when the directory is clean, and puts it in the place of the
// original: what recovery has found damaged in it is cut, to be copied once more.
func (s *Set) keepCopy(f found, e *entry) error {
	s.mu.RLock()
	original, twice := s.logs[f.tp], s.copies[f.tp] != nil
	s.mu.RUnlock()
	if bad, damaged := e.log.FirstDamage(); damaged {
		if original == nil || !isWhole(original.log, e.log.EndOffset()) {
			_ = e.log.Abandon()
			return fmt.Errorf("it is damaged at offset %d, and the original has not all of it", bad)
		}
		if err := e.log.TruncateTo(bad); err != nil {
			_ = e.log.Abandon()
			return err
		}
		s.opts.Logger.Warn("a copy in progress was cut where it is damaged; the original has the records",
			"partition", f.tp.String(), "folder", f.path(), "offset", bad)
	}
	if twice {
		return e.log.Close()
	}
	s.mu.Lock()
	s.copies[f.tp] = e
	s.mu.Unlock()
	return nil
}

// isWhole tells whether a log reaches to an offset, and nothing in it is known to be damaged.
func isWhole(log *commitlog.Log, to int64) bool {
	_, damaged := log.FirstDamage()
	return !damaged && log.EndOffset() >= to
}

// Copies lists the logs in a log directory that partitions were being moved to.
func (s *Set) Copies(path string) map[checkpoint.TopicPartition]*commitlog.Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := map[checkpoint.TopicPartition]*commitlog.Log{}
	for tp, e := range s.copies {
		if e.dir.path == path && e.dir.failure == nil {
			out[tp] = e.log
		}
	}
	return out
}

// DropCopy ends the move of a partition to another log directory: the copy is deleted. It reports whether there was
// one.
func (s *Set) DropCopy(tp checkpoint.TopicPartition) (bool, error) {
	d, err := s.withdrawCopy(tp, deleteMark)
	if err == nil && d != nil {
		err = s.syncRenamed(d)
	}
	return d != nil, err
}

// withdrawCopy is withdraw of a copy; the directory is nil when there is none.
func (s *Set) withdrawCopy(tp checkpoint.TopicPartition, mark string) (*directory, error) {
	s.mu.Lock()
	e := s.copies[tp]
	if e != nil && e.dir.failure != nil {
		e = nil
	}
	if e != nil {
		delete(s.copies, tp)
	}
	s.mu.Unlock()
	if e == nil {
		return nil, nil
	}
	return e.dir, s.rename(tp, e, mark)
}

// checkpointed lists the logs of which the checkpoint files of a directory tell: those that are served and, as Kafka
// has it, copies, unless the directory has a log of that name too.
func (s *Set) checkpointed(d *directory) map[checkpoint.TopicPartition]*commitlog.Log {
	logs := s.online(d)
	for tp, log := range s.Copies(d.path) {
		if logs[tp] == nil {
			logs[tp] = log
		}
	}
	return logs
}

// startOffsets are the log start offsets of a directory that the names of the segments do not tell. Those of partitions
// that cannot be reached stay as they were: deleted records would be back otherwise.
func (s *Set) startOffsets(d *directory) checkpoint.Offsets {
	starts := checkpoint.Offsets{}
	for tp, log := range s.checkpointed(d) {
		if start := log.StartOffset(); start > log.FirstBaseOffset() {
			starts[tp] = start
		}
	}
	for tp, e := range s.inMemory() {
		if start := e.log.StartOffset(); e.dir == d && start > 0 {
			starts[tp] = start // the segments on the disk may begin earlier
		}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for tp, a := range s.away {
		if start, known := d.startOffsets[tp]; known && a.dir == d {
			starts[tp] = start
		}
	}
	return starts
}
