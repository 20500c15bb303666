package logdir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"tidemark/internal/checkpoint"
	"tidemark/internal/cleaner"
	"tidemark/internal/commitlog"
	"tidemark/internal/index"
	"tidemark/record"
	"tidemark/vfs"
)

// Scheduler runs work later; the broker has one for the whole process.
type Scheduler interface {
	// Background runs a task soon on another goroutine, never synchronously. Such tasks may be many and slow, so they
	// must not delay the tasks of After and Every.
	Background(task func())
	// After runs a task once a delay has passed.
	After(delay time.Duration, task func())
	// Every runs a task first after delay, and then period after the end of each run.
	Every(delay, period time.Duration, task func())
}

// Settings are the broker configs that concern log directories.
type Settings struct {
	RecoveryThreadsPerDataDir      int           // num.recovery.threads.per.data.dir
	InitialTaskDelay               time.Duration // log.initial.task.delay.ms
	RetentionCheckInterval         time.Duration // log.retention.check.interval.ms
	FlushSchedulerInterval         time.Duration // log.flush.scheduler.interval.ms
	RecoveryPointInterval          time.Duration // log.flush.offset.checkpoint.interval.ms
	StartOffsetInterval            time.Duration // log.flush.start.offset.checkpoint.interval.ms
	ProducerIDExpirationMs         int64         // producer.id.expiration.ms
	ProducerIDExpirationInterval   time.Duration // producer.id.expiration.check.interval.ms
	VerifyTransactions             bool          // transaction.partition.verification.enable
	DeleteDelay                    time.Duration // log.segment.delete.delay.ms, also for deleted partitions
	ReturnInterval                 time.Duration // between looks at directories that were offline at the start
	ScrubInterval                  time.Duration // tidemark.scrub.interval.ms, between scrubs; 0: none
	ScrubBytesPerSecond            int64         // tidemark.scrub.bytes.per.second
	ScrubSealedInterval            time.Duration // tidemark.scrub.sealed.interval.ms; 0: never
	UnflushedWarnAfterShutdownSecs int           // progress is logged at this pace while logs are closed; 0: 10 s

	Cleaner cleaner.Config // log.cleaner.*; the zero value turns compaction off
}

// DefaultSettings returns Kafka's defaults.
func DefaultSettings() Settings {
	return Settings{
		RecoveryThreadsPerDataDir:    2,
		InitialTaskDelay:             30 * time.Second,
		RetentionCheckInterval:       5 * time.Minute,
		FlushSchedulerInterval:       1<<63 - 1,
		RecoveryPointInterval:        time.Minute,
		StartOffsetInterval:          time.Minute,
		ProducerIDExpirationMs:       86_400_000,
		ProducerIDExpirationInterval: 10 * time.Minute,
		VerifyTransactions:           true,
		DeleteDelay:                  time.Minute,
		ReturnInterval:               5 * time.Second,
		ScrubInterval:                time.Hour,
		ScrubBytesPerSecond:          20 << 20,
		ScrubSealedInterval:          30 * 24 * time.Hour,
	}
}

// Options configure a [Set]. FS, Dirs, Clock and NewID are required, and Load also needs Scheduler.
type Options struct {
	FS        vfs.FS
	Dirs      []string // log.dirs, in order
	Settings  Settings
	Clock     func() time.Time
	Rand      func() uint64      // for segment.jitter.ms; nil: no jitter
	NewID     func() [16]byte    // returns a random id for a directory or a renamed folder
	Scheduler Scheduler          // runs the periodic work
	Logger    *slog.Logger       // nil: silent
	Files     *index.FileCache   // limits the open files of all logs
	Pages     *index.Cache       // index pages of all logs
	Metrics   *commitlog.Metrics // nil: not counted
	Memory    record.Memory      // shared budget for decompression; nil: no shared limit

	// ReadOnly, if not nil, lists the only folders to load from each of Dirs. The directories may belong to different
	// nodes. Unreadable folders are skipped, retention is off, and Close writes no checkpoints. FS must keep all changes
	// in memory.
	ReadOnly map[string][]Folder

	// AcceptLost allows creating empty logs for existing partitions that no online directory holds; see New.Known.
	AcceptLost bool

	// Offline, if not nil, is called with a directory's partitions when its disk fails.
	Offline func(dir string, partitions []checkpoint.TopicPartition, err error)
	// Online, if not nil, is called with partitions whose logs were opened after Load, because their directory came
	// online or their disk has space again.
	Online func(dir string, partitions []checkpoint.TopicPartition)
}

// Folder is the folder of a partition in a log directory.
type Folder struct {
	Name      string
	Partition checkpoint.TopicPartition
}

// Set manages the log directories of one node.
type Set struct {
	opts Options

	mu       sync.RWMutex // guards opts.Settings too
	dirs     []*directory // in the order of log.dirs; replaced as a whole when one comes back
	cordoned []string
	logs     map[checkpoint.TopicPartition]*entry
	loaded   bool // Load has completed, so Close may write clean markers
	assign   Assign
	missing  [][16]byte // see Miss

	loading     context.Context // for the loading by LookAgain
	stopLoading context.CancelFunc
	closed      bool
	begun       map[checkpoint.TopicPartition]*directory // where a failed Create may have left a folder

	cleaner  *cleaner.Cleaner
	progress progress
	doubts   doubts
	scrubs
	aside
}

// entry is one partition of the set.
type entry struct {
	log   *commitlog.Log
	dir   *directory
	whole vfs.Whole // syncs this log together with others; nil: sync it separately

	memory *found // the folder, if the log is in memory because the disk is full
	first  int64  // first base offset of the in-memory log when it was opened
}

// ErrUnknownPartition means that the set has no log for a partition.
var ErrUnknownPartition = errors.New("no such partition in the log directories")

// ErrNoDirectory is returned when no log directory is online to hold a new partition.
var ErrNoDirectory = errors.New("no log directory is online")

// OfflineError reports an operation on a directory that is offline.
type OfflineError struct {
	Dir   string
	Cause error
}

// Error returns Kafka's text, followed by the cause.
func (e *OfflineError) Error() string {
	return fmt.Sprintf("The log dir %s is already offline due to a previous IO exception: %v", e.Dir, e.Cause)
}

// Unwrap returns the cause.
func (e *OfflineError) Unwrap() error { return e.Cause }

// Open locks the directories and reads their meta.properties. It opens no log and creates only directories and .lock
// files. If no directory is formatted yet, it creates the missing ones; otherwise it leaves that to [Set.Format].
//
// If one of several directories cannot be opened, that directory is offline; see [Set.Directories].
//
// Errors: vfs.ErrLocked; I/O errors if no directory can be opened; *IdentityError if the only meta.properties is
// malformed (wrapping *checkpoint.MalformedError), or if two directories differ in cluster or node or share an id.
func Open(o Options) (*Set, error) {
	if len(o.Dirs) == 0 {
		return nil, errors.New("open log directories: none given")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Set{opts: o, logs: map[checkpoint.TopicPartition]*entry{}, begun: map[checkpoint.TopicPartition]*directory{},
		aside: newAside()}
	s.cleaner = s.newCleaner()
	s.loading, s.stopLoading = context.WithCancel(context.Background())
	open := s.openAll
	if o.ReadOnly != nil {
		open = s.openReadOnly
	}
	if err := open(); err != nil {
		return nil, errors.Join(err, s.unlock())
	}
	return s, nil
}

func (s *Set) openReadOnly() error {
	for _, path := range s.opts.Dirs {
		path, err := filepath.Abs(path)
		if err != nil {
			return fmt.Errorf("log directory %s: %w", path, err)
		}
		d := (*directory)(nil)
		if err = makeDirectory(s.opts.FS, path); err == nil {
			d, err = openDirectory(s.opts.FS, path, true)
		}
		if err != nil {
			return err
		}
		s.dirs = append(s.dirs, d)
	}
	return nil
}

// IdentityError reports a log directory whose identity is unreadable or conflicts with another directory.
type IdentityError struct {
	Reason   string
	Together []string // directories that can be read together: from the first cluster, without copies
	Cause    error    // may be nil
}

func (e *IdentityError) Error() string { return e.Reason }

// Unwrap returns the cause.
func (e *IdentityError) Unwrap() error { return e.Cause }

// identityError builds an IdentityError. Together omits the directory except and the directories of other clusters.
func foreign(dirs []*directory, cluster, except, format string, args ...any) error {
	e := &IdentityError{Reason: fmt.Sprintf(format, args...)}
	for _, d := range dirs {
		if (!d.formatted || d.meta.ClusterID == cluster) && d.path != except {
			e.Together = append(e.Together, d.path)
		}
	}
	return e
}

// checkIdentities checks that all directories belong to one node of one cluster and have distinct ids.
func checkIdentities(dirs []*directory) error {
	first, found := identityOf(dirs)
	if !found {
		return nil
	}
	ids := map[[16]byte]string{}
	for _, d := range dirs {
		if !d.formatted {
			continue
		}
		if d.meta.ClusterID != first.ClusterID || d.meta.NodeID != first.NodeID {
			return foreign(dirs, first.ClusterID, "", "log directory %s belongs to node %d of cluster %s, another of log.dirs "+
				"to node %d of cluster %s: give the directories of one node", d.path, d.meta.NodeID, d.meta.ClusterID,
				first.NodeID, first.ClusterID)
		}
		if other, twice := ids[d.meta.DirectoryID]; twice {
			return foreign(dirs, first.ClusterID, d.path, "log directories %s and %s have the same directory.id %s: one is a "+
				"copy of the other", other, d.path, checkpoint.FormatID(d.meta.DirectoryID))
		}
		ids[d.meta.DirectoryID] = d.path
	}
	return nil
}

// Identity returns the meta.properties of the first formatted directory. If none is formatted, found is false.
func (s *Set) Identity() (m checkpoint.MetaProperties, found bool) { return identityOf(s.all()) }

func identityOf(dirs []*directory) (m checkpoint.MetaProperties, found bool) {
	for _, d := range dirs {
		if d.formatted {
			return d.meta, true
		}
	}
	return m, false
}

// Directory describes one log directory.
type Directory struct {
	Path       string
	ID         [16]byte // zero before Format, or if unreadable
	Err        error    // why the directory is offline, or nil
	Nameless   error    // why a used directory has no identity; see Set.Name
	Partitions int
	Cordoned   bool // listed in cordoned.log.dirs
}

// Directories describes the log directories, in the order of log.dirs.
func (s *Set) Directories() []Directory {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := make([]Directory, len(s.dirs))
	for i, d := range s.dirs {
		out[i] = Directory{Path: d.path, ID: d.meta.DirectoryID, Err: d.failure, Nameless: d.nameless,
			Cordoned: slices.Contains(s.cordoned, d.path)}
	}
	for _, e := range s.logs {
		for i, d := range s.dirs {
			if e.dir == d {
				out[i].Partitions++
			}
		}
	}
	return out
}

// Log returns the log of a partition.
//
// Errors: ErrUnknownPartition; *OfflineError if its directory has failed.
func (s *Set) Log(tp checkpoint.TopicPartition) (*commitlog.Log, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, ok := s.logs[tp]
	if !ok {
		return nil, ErrUnknownPartition
	}
	if e.dir.failure != nil {
		return nil, &OfflineError{Dir: e.dir.path, Cause: e.dir.failure}
	}
	return e.log, nil
}

// Partitions returns all partitions, including offline ones, in no particular order.
func (s *Set) Partitions() []checkpoint.TopicPartition {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := make([]checkpoint.TopicPartition, 0, len(s.logs))
	for tp := range s.logs {
		out = append(out, tp)
	}
	return out
}

// DirectoryOf returns the log directory that holds a partition.
func (s *Set) DirectoryOf(tp checkpoint.TopicPartition) (Directory, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, ok := s.logs[tp]
	if !ok {
		return Directory{}, false
	}
	return Directory{Path: e.dir.path, ID: e.dir.meta.DirectoryID, Err: e.dir.failure}, true
}

// online returns the logs of a directory, or none if it is offline.
func (s *Set) online(d *directory) map[checkpoint.TopicPartition]*commitlog.Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	logs := map[checkpoint.TopicPartition]*commitlog.Log{}
	if d.failure != nil {
		return logs
	}
	for tp, e := range s.logs {
		if e.dir == d {
			logs[tp] = e.log
		}
	}
	return logs
}

func (s *Set) unlock() error {
	var errs []error
	for _, d := range s.all() {
		errs = append(errs, d.unlock())
	}
	return errors.Join(errs...)
}
