package commitlog

import (
	"bytes"
	"errors"
	"io/fs"
	"os"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// An edit that restores records also corrects the transaction indexes and producer snapshots of other segments. Neither
// version of those files is right for both the old and the new segments, so all must change at once.
//
// The corrected files are therefore first written as .swap files. The startups of Kafka and Tidemark discard these
// while a .cleaned file with a lower or equal offset exists, and otherwise rename them. They thus take effect together
// with the new segments; those at lower offsets do not depend on the edit. A running log renames them too, which
// needs no disk space. It writes only what appends have changed since, and then removes the remaining .swap files.

func (l *Log) stagedPath(offset int64, kind string) string {
	return l.path(layout.FileName(offset, kind+segment.SwapSuffix))
}

// findStaged returns the path of a .swap file, and reports whether that file has exactly the given content.
func (l *Log) findStaged(offset int64, kind string, data []byte) (path string, found bool) {
	path = l.stagedPath(offset, kind)
	staged, err := vfs.ReadFile(l.o.FS, path)
	return path, err == nil && bytes.Equal(staged, data)
}

// stageDerived writes the .swap files, and returns their paths even after an error. The caller holds flushMu.
func (l *Log) stageDerived(e logview.Edit) (staged []string, err error) {
	if e.Replay == nil {
		return nil, nil
	}
	l.setRestoring(e.End())
	states, atEnd, err := e.Replay.Advance()
	if err != nil {
		return nil, err
	}
	err = l.dropOptionalSnapshots(e.New[0].BaseOffset()) // its sync makes the .cleaned files durable first
	stage := func(offset int64, kind string, data []byte) {
		if err == nil {
			staged = append(staged, l.stagedPath(offset, kind))
			err = writeThenRename(l.o.FS, staged[len(staged)-1], data)
		}
	}
	for _, s := range states {
		if s.Snapshot != nil {
			stage(s.Segment.BaseOffset(), layout.Snapshot, s.Snapshot)
		}
		if s.Reindex {
			stage(s.Segment.BaseOffset(), layout.TxnIndex, index.EncodeTxns(s.Aborted))
		}
	}
	if atEnd != nil { // the log may roll here, and a recovery may begin here
		stage(atEnd.EndOffset(), layout.Snapshot, producerstate.EncodeSnapshot(atEnd.ActiveProducers()))
	}
	if err == nil && staged != nil {
		err = l.o.FS.SyncDir(l.Dir())
	}
	if err != nil {
		return staged, l.ReplaceFailed(err)
	}
	return staged, nil
}

// writeThenRename is like [vfs.WriteFileAtomic], but with a temporary name that every startup removes.
func writeThenRename(fsys vfs.FS, name string, data []byte) error {
	temporary := name + segment.DeletedSuffix
	f, err := fsys.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, fsys.Remove(temporary))
	}
	return fsys.Rename(temporary, name)
}

// unstageDerived durably removes the .swap files, after they were installed or while .cleaned files still void them.
func (l *Log) unstageDerived(staged []string) (err error) {
	for _, name := range staged {
		if failure := l.o.FS.Remove(name); !errors.Is(failure, fs.ErrNotExist) {
			err = errors.Join(err, failure)
		}
	}
	if err == nil && staged != nil {
		err = l.o.FS.SyncDir(l.Dir())
	}
	if err != nil {
		return l.fail("repair "+l.name, err)
	}
	l.setRestoring(0)
	return nil
}

func (l *Log) setRestoring(below int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.publish(func(v *logView) { v.restoringBelow = below })
}

// dropOptionalSnapshots durably removes the snapshots after an offset that belong to no segment. They may be wrong too.
func (l *Log) dropOptionalSnapshots(after int64) (err error) {
	l.mu.Lock()
	v := l.view.Load()
	for _, offset := range l.writer.producers.Snapshots() {
		if offset > after && v.segments[max(v.floor(offset), 0)].BaseOffset() != offset {
			err = errors.Join(err, l.writer.producers.InvalidateSnapshot(offset))
		}
	}
	l.mu.Unlock()
	return errors.Join(err, l.o.FS.SyncDir(l.Dir()))
}

// installDerived applies the results of a replay. Appends wait only for the part that concerns the active segment. The
// caller holds flushMu and renameMu.
func (l *Log) installDerived(replay logview.Replay) error {
	states, atEnd, err := replay.Advance()
	if err != nil {
		return err
	}
	// The last state of a replay that has reached the log end may still change, so it is installed under mu below.
	finished := len(states)
	if atEnd != nil {
		finished--
	}
	l.mu.Lock()
	l.publish(func(v *logView) { v.generation++ }) // restarts the reads that have not seen restoringBelow
	l.mu.Unlock()
	for _, s := range states[:finished] {
		l.mu.Lock()
		err := l.installSnapshot(s)
		l.mu.Unlock()
		if err := errors.Join(err, l.installAborted(s)); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if states, atEnd, err = replay.Advance(); err != nil {
		return err
	}
	for _, s := range states[finished:] {
		if err := errors.Join(l.installSnapshot(s), l.installAborted(s)); err != nil {
			return err
		}
	}
	l.adoptProducers(replay, atEnd)
	return nil
}

// installSnapshot skips a segment that retention has deleted. The caller holds mu.
func (l *Log) installSnapshot(s logview.SegmentState) (err error) {
	if s.Snapshot == nil || s.Segment.Deleted() {
		return nil
	}
	open, _ := producerstate.OldestOpenTxn(s.Snapshot) // it was just encoded
	s.Segment.SetOpenTxn(open)
	base := s.Segment.BaseOffset()
	if path, found := l.findStaged(base, layout.Snapshot, s.Snapshot); found {
		err = l.writer.producers.AdoptSnapshot(base, path)
	} else {
		err = l.writer.producers.AddSnapshot(base, s.Snapshot)
	}
	if err != nil {
		return err
	}
	return producerstate.SyncSnapshot(l.o.FS, l.Dir(), base)
}

func (l *Log) installAborted(s logview.SegmentState) error {
	if !s.Reindex || s.Segment.Deleted() {
		return nil
	}
	if path, found := l.findStaged(s.Segment.BaseOffset(), layout.TxnIndex, index.EncodeTxns(s.Aborted)); found {
		return s.Segment.AdoptAborted(path, s.Aborted)
	}
	return s.Segment.RewriteAborted(s.Aborted)
}

// adoptProducers corrects the writer's producer state if a replay has reached the log end. The caller holds mu.
func (l *Log) adoptProducers(replay logview.Replay, atEnd *producerstate.Manager) {
	l.writer.producers.DropSavepoints()
	if atEnd != nil && !replay.Reconcile(l.writer.producers.ActiveProducers()) {
		l.writer.producers.Adopt(atEnd)
		l.refreshFirstUnstable()
	}
}

// rederive corrects the state after segment i; see [selfheal.Restorer.Rederive]. It goes backward, because after a
// crash the next attempt stops at the first correct snapshot. The caller holds flushMu and renameMu, or is loading the
// log.
func (l *Log) rederive(i int) error {
	v, err := l.Snapshot(logview.All)
	if err != nil {
		return err
	}
	defer v.Release()
	replay, err := l.Restorer().Rederive(v, i)
	if err == nil {
		_, _, err = replay.Advance() // appends need not wait for this long read
	}
	if err == nil {
		err = l.dropOptionalSnapshots(v.Segments[i].BaseOffset())
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	states, atEnd, err := replay.Advance()
	for j := len(states) - 1; j >= 0 && err == nil; j-- {
		if err = l.installAborted(states[j]); err == nil {
			err = l.installSnapshot(states[j])
		}
	}
	l.adoptProducers(replay, atEnd)
	return err
}
