package logdir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"tidemark/internal/base/parallel"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/vfs"
)

// Assignment holds the cluster's metadata about a partition that was found in a log directory.
type Assignment struct {
	// Assigned means that the partition, with this topic id, belongs to this node. Otherwise its directory is renamed to
	// -stray after loading, and its files are kept.
	Assigned bool
	TopicID  kafka.UUID
	// Directory is the id of the log directory that should hold the partition, or zero for any.
	Directory kafka.UUID
	Config    commitlog.Config
	Sole      bool // the partition has no replica on another node
	// Missing is only for read-only mode; see commitlog.Options.Missing.
	Missing []selfheal.OffsetSpan
}

// AssignFunc looks up a partition in the cluster metadata. topicID comes from its partition.metadata, and is zero if
// that file is missing.
type AssignFunc func(tp kafka.TopicPartition, topicID kafka.UUID) Assignment

// Load opens the logs of all partitions in parallel, recovers them if the last shutdown was unclean, and starts the
// periodic work. It removes a directory's clean shutdown marker before it opens the first log there.
//
// If the checkpoints or logs of a directory cannot be read, only that directory goes offline. Load fails if no
// directory remains online, if a subdirectory is not named like a partition (*NameError), or if a partition is in two
// directories and the metadata does not decide between them.
//
// The manager keeps assign for moves and for logs that it opens later, so assign must follow the metadata.
func (m *Manager) Load(ctx context.Context, assign AssignFunc) error {
	start := m.opts.Clock()
	m.assign = assign
	partitionDirs, err := m.prepareLoad()
	if err != nil {
		return err
	}
	m.progress.total.Store(int64(len(partitionDirs)))
	m.progress.startTime.Store(&start)
	stopReport := m.reportProgress(start)
	defer stopReport()

	partitions, others := m.classifyPartitionDirs(partitionDirs, assign)
	m.deferRecoverySyncs(partitions)
	load := func(f foundDir) error { return m.loadPartitionDir(ctx, f, assign) }
	if err := m.eachPartitionDir(partitions, load); err != nil {
		return err
	}
	if err := m.eachPartitionDir(others, func(f foundDir) error { return m.loadOther(ctx, f, assign) }); err != nil {
		return err
	}
	return m.finishLoading(start, len(partitions))
}

// eachPartitionDir loads partition directories in parallel, with a separate limit on goroutines for each directory.
func (m *Manager) eachPartitionDir(partitionDirs []foundDir, load func(foundDir) error) error {
	byDir := make(map[*directory][]foundDir, len(m.dirs))
	for _, f := range partitionDirs {
		if byDir[f.dir] == nil {
			byDir[f.dir] = make([]foundDir, 0, len(partitionDirs)/len(m.dirs))
		}
		byDir[f.dir] = append(byDir[f.dir], f)
	}
	done := make(chan error, len(byDir))
	for _, some := range byDir {
		go func() { done <- m.loadInParallel(some, load) }()
	}
	var errs []error
	for range byDir {
		errs = append(errs, <-done)
	}
	return errors.Join(errs...)
}

// loadInParallel applies num.recovery.threads.per.data.dir only to the logs that need recovery. Opening any other log
// takes a few small reads, so the latency of the disk is the limit, not its bandwidth.
func (m *Manager) loadInParallel(partitionDirs []foundDir, load func(foundDir) error) error {
	var clean, unclean []foundDir
	for _, f := range partitionDirs {
		if f.closedCleanly() {
			clean = append(clean, f)
		} else {
			unclean = append(unclean, f)
		}
	}
	loadAll := func(some []foundDir, limit int) error {
		return parallel.For(limit, len(some), func(i int) error {
			defer m.progress.done.Add(1)
			return load(some[i])
		})
	}
	threads := max(1, m.settings().RecoveryThreadsPerDataDir)
	return cmp.Or(loadAll(clean, max(threads, m.StartupReaders())), loadAll(unclean, threads))
}

const (
	maxStartupReaders = 32 // the queue depth of a SATA disk
	filesPerReader    = 4
)

// StartupReaders returns how many partition directories a step of the startup should read at once. It is lower if the
// process has few file descriptors.
func (m *Manager) StartupReaders() int {
	if m.opts.Files == nil {
		return maxStartupReaders
	}
	return min(max(m.opts.Files.Stats().Limit/filesPerReader/len(m.opts.Dirs), 1), maxStartupReaders)
}

func (m *Manager) finishLoading(start time.Time, partitionDirs int) error {
	m.mu.Lock()
	m.loaded = true
	online := 0
	for _, d := range m.dirs {
		if d.failure == nil {
			online++
		}
	}
	m.mu.Unlock()
	if online == 0 {
		return fmt.Errorf("load log directories: %w", ErrNoDirectory)
	}
	m.eachOnline(m.flushRecovered)
	m.opts.Logger.Info("log directories loaded", "partitions", partitionDirs,
		"took", m.opts.Clock().Sub(start).Round(time.Millisecond))
	m.schedule()
	return nil
}

// loadPartitionDir opens the log in one partition directory. If that fails, the log directory goes offline. Only the
// error of ctx is returned.
func (m *Manager) loadPartitionDir(ctx context.Context, f foundDir, assign AssignFunc) error {
	m.progress.begun.Add(1)
	if err := ctx.Err(); err != nil {
		return err
	}
	if m.failed(f.dir) {
		return nil
	}
	a, err := m.assignment(f, assign)
	if err != nil {
		m.notLoaded(f, err)
		return nil
	}
	e, err := m.openWithFallback(f, a)
	if err != nil {
		m.notLoaded(f, fmt.Errorf("load %s: %w", f.tp, err))
		return nil
	}
	if !a.Assigned {
		m.setStray(f, e)
		return nil
	}
	m.mu.Lock()
	m.putLog(f.tp, e)
	if len(m.dirs) > 1 && a.Directory != f.dir.meta.DirectoryID {
		m.misplaced[f.tp] = a.Directory
	}
	m.mu.Unlock()
	return nil
}

// assignment reads a partition directory's topic id and looks the partition up. It sets a malformed partition.metadata
// aside, so that the log rewrites the file with the id from the cluster metadata.
func (m *Manager) assignment(f foundDir, assign AssignFunc) (Assignment, error) {
	name := filepath.Join(f.path(), checkpoint.PartitionMetadataFile)
	id, err := checkpoint.ReadPartitionMetadata(m.opts.FS, name)
	if f.state == layout.Live && errors.As(err, new(*checkpoint.MalformedError)) {
		var kept string
		if kept, err = vfs.SetAside(m.opts.FS, name); err == nil {
			m.opts.Logger.Warn("partition.metadata was malformed and will be rewritten", "file", name, "kept", kept)
		}
	}
	if err != nil && !isNotExist(err) {
		return Assignment{}, fmt.Errorf("read topic id of %s: %w", f.path(), err)
	}
	a := assign(f.tp, id)
	if a.Assigned && checkpoint.IsCorruptedID(id, a.TopicID) {
		kept, err := vfs.SetAside(m.opts.FS, name)
		if err != nil {
			return Assignment{}, fmt.Errorf("correct topic id of %s: %w", f.path(), err)
		}
		m.opts.Logger.Warn("partition.metadata has a corrupt topic id and will be rewritten", "file", name, "kept", kept)
	}
	if a.TopicID == kafka.ZeroUUID {
		a.TopicID = id
	}
	return a, nil
}

// openLog opens the log in a partition directory. It also returns the file system, if one sync of it can cover this
// log.
func (m *Manager) openLog(f foundDir, a Assignment) (*commitlog.Log, vfs.Whole, error) {
	whole := f.dir.fileSystemOf(f.path())
	o := m.logOptions(f, whole, a)
	o.Idle = o.Clean && m.progress.total.Load() >= manyPartitions
	o.SyncFollows = whole != nil && f.dir.syncDeferred
	log, err := commitlog.Open(o)
	if err == nil {
		log.StatSegments()
	}
	return log, whole, err
}

// With manyPartitions or more, a clean startup closes each log's files right after loading it. Otherwise they would
// fill the file cache, and the kernel stalls all threads that open a file whenever it doubles the table of descriptors.
const manyPartitions = 32

// notLoaded handles an unreadable partition directory by taking its log directory offline. In read-only mode, it only
// skips the partition.
func (m *Manager) notLoaded(f foundDir, err error) {
	if m.opts.ReadOnly == nil {
		m.fail(f.dir, err)
		return
	}
	m.opts.Logger.Error("partition cannot be read and is skipped", "partition", f.tp.String(), "dir", f.dir.path,
		"error", err)
}
