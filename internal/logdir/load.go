package logdir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/vfs"
)

// Assignment holds the cluster's metadata about a partition that was found in a log directory.
type Assignment struct {
	// Assigned means that the partition, with this topic id, belongs to this node. Otherwise its folder is renamed to
	// -stray after loading, and its files are kept.
	Assigned bool
	TopicID  [16]byte
	// Directory is the id of the log directory that should hold the partition, or zero for any.
	Directory [16]byte
	Config    commitlog.Config
}

// Assign looks up a partition in the cluster metadata. topicID comes from the folder's partition.metadata, and is zero
// if that file is missing.
type Assign func(tp checkpoint.TopicPartition, topicID [16]byte) Assignment

// progress counts folders during Load. The fields are atomic because [Set.Loading] reads them concurrently.
type progress struct {
	total, begun, done atomic.Int64
	began              atomic.Pointer[time.Time]
}

// Progress returns the number of folders loaded so far, and the number found.
func (s *Set) Progress() (done, total int64) {
	return s.progress.done.Load(), s.progress.total.Load()
}

// found is a partition folder in a directory listing.
type found struct {
	dir    *directory
	folder string
	tp     checkpoint.TopicPartition
	mark   string
	link   bool  // the folder is a symbolic link
	broken error // why the link cannot be followed
}

func (f found) path() string { return filepath.Join(f.dir.path, f.folder) }

// Load opens the logs of all partitions in parallel, recovers them if the last stop was unclean, and starts the
// periodic work. It removes a directory's clean marker before it opens the first log there.
//
// If the checkpoints or logs of a directory cannot be read, only that directory goes offline. Load fails if no
// directory remains online, if a folder is not named like a partition (*NameError), or if a partition is in two
// directories and the metadata does not decide between them.
func (s *Set) Load(ctx context.Context, assign Assign) error {
	start := s.opts.Clock()
	s.assign = assign
	folders, err := s.list()
	if err != nil {
		return err
	}
	s.progress.total.Store(int64(len(folders)))
	s.progress.began.Store(&start)
	stopReport := s.reportProgress(start)
	defer stopReport()

	partitions, others := s.sortFolders(folders, assign)
	if err := s.eachFolder(partitions, func(f found) error { return s.loadFolder(ctx, f, assign) }); err != nil {
		return err
	}
	if err := s.eachFolder(others, func(f found) error { return s.loadOther(ctx, f, assign) }); err != nil {
		return err
	}
	return s.finishLoading(start, len(partitions))
}

// eachFolder calls load in parallel, with a separate limit on goroutines for each directory.
func (s *Set) eachFolder(folders []found, load func(found) error) error {
	byDir := make(map[*directory][]found, len(s.dirs))
	for _, f := range folders {
		byDir[f.dir] = append(byDir[f.dir], f)
	}
	done := make(chan error, len(byDir))
	for _, some := range byDir {
		go func() {
			var group errgroup.Group
			group.SetLimit(max(1, s.settings().RecoveryThreadsPerDataDir))
			for _, f := range some {
				group.Go(func() error {
					defer s.progress.done.Add(1)
					return load(f)
				})
			}
			done <- group.Wait()
		}()
	}
	var errs []error
	for range byDir {
		errs = append(errs, <-done)
	}
	return errors.Join(errs...)
}

func (s *Set) finishLoading(start time.Time, folders int) error {
	s.mu.Lock()
	s.loaded = true
	online := 0
	for _, d := range s.dirs {
		if d.failure == nil {
			online++
		}
	}
	s.mu.Unlock()
	if online == 0 {
		return fmt.Errorf("load log directories: %w", ErrNoDirectory)
	}
	s.eachOnline(s.keepRecovered)
	s.opts.Logger.Info("log directories loaded", "partitions", folders,
		"took", s.opts.Clock().Sub(start).Round(time.Millisecond))
	s.schedule()
	return nil
}

// list returns the partition folders of all directories. It removes the clean markers last, so that a refused start
// does not force a recovery.
func (s *Set) list() ([]found, error) {
	if s.opts.ReadOnly != nil {
		return s.listReadOnly(), nil
	}
	var folders []found
	for _, d := range s.dirs {
		if s.failed(d) {
			continue
		}
		listed, err := s.listDirectory(d)
		if err != nil {
			return nil, err
		}
		folders = append(folders, listed...)
	}
	err := s.checkShared(folders)
	if err == nil {
		folders, err = s.withoutDuplicates(folders)
	}
	if err != nil {
		return nil, err
	}
	for _, d := range s.dirs {
		if s.failed(d) {
			continue
		}
		if err := d.begin(s.opts.Logger); err != nil {
			s.fail(d, fmt.Errorf("read checkpoints of log directory %s: %w", d.path, err))
		}
	}
	return folders, nil
}

// listReadOnly returns the folders named in Options.ReadOnly.
func (s *Set) listReadOnly() (folders []found) {
	for _, d := range s.dirs {
		d.beginReadOnly(s.opts.Logger)
		for _, f := range s.opts.ReadOnly[d.path] {
			folders = append(folders, found{dir: d, folder: f.Name, tp: f.Partition})
		}
	}
	return folders
}

func (s *Set) listDirectory(d *directory) ([]found, error) {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		s.fail(d, fmt.Errorf("list log directory: %w", err))
		return nil, nil
	}
	var folders []found
	for _, e := range entries {
		isFolder, isLink, err := d.folderOf(e)
		if !isFolder && err == nil || e.Name() == MetadataFolder || e.Name() == remoteCacheFolder {
			continue
		}
		tp, mark, ok := parseFolder(e.Name())
		if !ok && err != nil {
			continue // Kafka ignores broken links
		}
		if !ok {
			return nil, &NameError{Dir: d.path, Name: e.Name()}
		}
		folders = append(folders, found{dir: d, folder: e.Name(), tp: tp, mark: mark, link: isLink, broken: err})
	}
	return folders, nil
}

// loadFolder opens the log in one folder. If that fails, the directory goes offline. Only the error of ctx is returned.
func (s *Set) loadFolder(ctx context.Context, f found, assign Assign) error {
	s.progress.begun.Add(1)
	if err := ctx.Err(); err != nil {
		return err
	}
	if s.failed(f.dir) {
		return nil
	}
	a, err := s.assignment(f, assign)
	if err != nil {
		s.notLoaded(f, err)
		return nil
	}
	e, err := s.openAnyhow(f, a)
	if err != nil {
		s.notLoaded(f, fmt.Errorf("load %s: %w", f.tp, err))
		return nil
	}
	if !a.Assigned {
		if e.memory != nil {
			s.leaveUnclean(f.dir, f.folder)
		}
		return s.strand(f, e.log)
	}
	s.mu.Lock()
	s.logs[f.tp] = e
	s.mu.Unlock()
	return nil
}

// assignment reads a folder's topic id and looks the partition up. It sets a malformed partition.metadata aside, so
// that the log rewrites the file with the id from the cluster metadata.
func (s *Set) assignment(f found, assign Assign) (Assignment, error) {
	name := filepath.Join(f.path(), checkpoint.PartitionMetadataFile)
	id, err := checkpoint.ReadPartitionMetadata(s.opts.FS, name)
	if f.mark == "" && errors.As(err, new(*checkpoint.MalformedError)) {
		kept := ""
		if kept, err = vfs.SetAside(s.opts.FS, name); err == nil {
			s.opts.Logger.Warn("the topic id of a partition was malformed and is written again", "file", name, "kept", kept)
		}
	}
	if err != nil && !isNotExist(err) {
		return Assignment{}, fmt.Errorf("read topic id of %s: %w", f.path(), err)
	}
	a := assign(f.tp, id)
	if a.TopicID == ([16]byte{}) {
		a.TopicID = id
	}
	return a, nil
}

// openLog opens the log in a folder. It also returns the file system, if one sync of it can cover this log.
func (s *Set) openLog(f found, a Assignment) (*commitlog.Log, vfs.Whole, error) {
	whole := f.dir.wholeOf(f.path())
	log, err := commitlog.Open(s.logOptions(f, whole, a))
	return log, whole, err
}

// notLoaded handles an unreadable folder by taking its directory offline. In read-only mode, it only skips the folder.
func (s *Set) notLoaded(f found, err error) {
	if s.opts.ReadOnly == nil {
		s.fail(f.dir, err)
		return
	}
	s.opts.Logger.Error("partition cannot be read and is left out", "partition", f.tp.String(), "dir", f.dir.path,
		"error", err)
}

func (s *Set) logOptions(f found, whole vfs.Whole, a Assignment) commitlog.Options {
	settings := s.settings()
	o := commitlog.Options{
		FS: s.opts.FS, Dir: f.path(), Topic: f.tp.Topic, Partition: f.tp.Partition, TopicID: a.TopicID, Config: a.Config,
		Clock: s.opts.Clock, Rand: s.opts.Rand, Logger: s.opts.Logger,
		RecoveryPoint: f.dir.recoveryPoints[f.tp], StartOffset: f.dir.startOffsets[f.tp], Clean: f.dir.clean.Found,
		HighWatermark: f.dir.highWatermarks[f.tp],
		Files:         s.opts.Files, Pages: s.opts.Pages,
		Background:             s.opts.Scheduler.Background,
		After:                  func(delay time.Duration, task func()) { s.afterOnDisk(s.removalDelay(f.dir, delay), task) },
		Failed:                 func(err error) { s.fail(f.dir, err) },
		Save:                   func() { s.saveRecoveryPoints(f.dir) },
		Metrics:                s.opts.Metrics,
		Memory:                 s.opts.Memory,
		ProducerIDExpirationMs: settings.ProducerIDExpirationMs,
		VerifyTransactions:     settings.VerifyTransactions,
		RereadAfter:            settings.ScrubSealedInterval,
	}
	if f.mark != "" && (f.mark != futureMark || !a.Assigned) {
		// The checkpoint entries describe another folder of the same partition.
		o.RecoveryPoint, o.StartOffset, o.HighWatermark = 0, 0, 0
	}
	if whole != nil {
		o.SyncAll = whole.Sync
	}
	return o
}

// afterOnDisk runs a task with slow I/O after a delay, in the background so that it does not block timed tasks.
func (s *Set) afterOnDisk(delay time.Duration, task func()) {
	s.opts.Scheduler.After(delay, func() { s.opts.Scheduler.Background(task) })
}

// setStray closes the log of a partition that does not belong to this node and renames its folder to -stray.
func (s *Set) strand(f found, log *commitlog.Log) error {
	if err := log.Close(); err != nil {
		s.fail(f.dir, fmt.Errorf("close stray %s: %w", f.tp, err))
		return nil
	}
	marked := filepath.Join(f.dir.path, markedFolder(f.tp, s.opts.NewID(), strayMark))
	err := s.renameFolder(f.path(), marked)
	if err == nil {
		err = s.opts.FS.SyncDir(f.dir.path)
	}
	if err != nil {
		s.fail(f.dir, err)
		return nil
	}
	s.opts.Logger.Warn("partition is not assigned to this node: its folder was renamed, nothing was removed",
		"partition", f.tp.String(), "folder", marked)
	return nil
}

func (s *Set) renameFolder(from, to string) error {
	if err := s.opts.FS.Rename(from, to); err != nil {
		return fmt.Errorf("rename folder of partition: %w", err)
	}
	return nil
}

func (s *Set) failed(d *directory) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return d.failure != nil
}

// HighWatermark returns a partition's high watermark from the checkpoint that Load read, or 0 if it has no entry.
func (s *Set) HighWatermark(tp checkpoint.TopicPartition) int64 {
	hw, _ := s.CheckpointedHighWatermark(tp)
	return hw
}

// CheckpointedHighWatermark is like HighWatermark, but also reports whether the checkpoint has an entry.
func (s *Set) CheckpointedHighWatermark(tp checkpoint.TopicPartition) (hw int64, known bool) {
	s.mu.RLock()
	held := s.logs[tp]
	s.mu.RUnlock()
	if held != nil {
		hw, known = held.dir.highWatermarks[tp] // another directory may have an entry for a -future copy
		return hw, known
	}
	for _, d := range s.all() {
		if hw, known = d.highWatermarks[tp]; known {
			return hw, true
		}
	}
	return 0, false
}

// CleanShutdown reports whether every directory had a clean marker when loading began. It also returns the broker epoch
// from the clean markers, or -1 if unknown.
func (s *Set) CleanShutdown() (clean bool, brokerEpoch int64) {
	clean, brokerEpoch = true, -1
	for _, d := range s.all() {
		clean = clean && d.clean.Found
		brokerEpoch = max(brokerEpoch, d.clean.BrokerEpoch)
	}
	if !clean {
		brokerEpoch = -1
	}
	return clean, brokerEpoch
}

const reportPace = 5 * time.Second

// reportProgress logs the progress of loading until stop is called.
func (s *Set) reportProgress(start time.Time) (stop func()) {
	var stopped atomic.Bool
	var report func()
	report = func() {
		if stopped.Load() {
			return
		}
		s.logProgress(start)
		s.opts.Scheduler.After(reportPace, report)
	}
	s.opts.Scheduler.After(reportPace, report)
	return func() { stopped.Store(true) }
}

func (s *Set) logProgress(start time.Time) {
	done, total := s.Progress()
	took := s.opts.Clock().Sub(start)
	attrs := []any{slog.Int64("done", done), slog.Int64("of", total), slog.Duration("took", took.Round(time.Second))}
	if read, bytes := s.recovered(); bytes > 0 {
		attrs = append(attrs, slog.Int64("recovered_bytes", read), slog.Int64("of_bytes", bytes))
	}
	if left, ok := s.timeLeft(took); ok {
		attrs = append(attrs, slog.Duration("left", left.Round(time.Second)))
	}
	s.opts.Logger.Info("loading partitions", attrs...)
}

// recovered returns the bytes that recovery has read, and the total that is known so far.
func (s *Set) recovered() (read, total int64) {
	m := s.opts.Metrics
	if m == nil {
		return 0, 0
	}
	total = m.RecoveryBytes.Load()
	return min(m.RecoveryBytesRead.Load(), total), total
}

// timeLeft estimates the remaining time of Load. After a clean stop it counts partitions. During recovery it counts
// bytes, and assumes that the remaining partitions have the same average size as the started ones.
func (s *Set) timeLeft(took time.Duration) (time.Duration, bool) {
	done, total := s.Progress()
	begun := s.progress.begun.Load()
	part := float64(done) / float64(max(total, 1))
	if read, bytes := s.recovered(); bytes > 0 && begun > 0 {
		part = float64(read) / (float64(bytes) / float64(begun) * float64(total))
	}
	if part <= 0 {
		return 0, false
	}
	return time.Duration(float64(took) * max(1-part, 0) / part), true
}

// Loading describes the progress of Load. Left is the estimated remaining time, or 0 if unknown.
type Loading struct {
	Partitions, PartitionsDone int64
	Bytes, BytesDone           int64 // bytes to recover, as far as known
	Left                       time.Duration
}

// Loading returns the progress of Load.
func (s *Set) Loading() Loading {
	var l Loading
	l.PartitionsDone, l.Partitions = s.Progress()
	l.BytesDone, l.Bytes = s.recovered()
	if began := s.progress.began.Load(); began != nil {
		l.Left, _ = s.timeLeft(s.opts.Clock().Sub(*began))
	}
	return l
}
