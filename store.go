package tidemark

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	mathrand "math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// Errors of a [Store] and its logs. Test for them with [errors.Is].
var (
	// ErrOfNode means that [Open] was given the directory of a Kafka node. The node's metadata determines which
	// partitions belong there, so use [OpenReadOnly] or a broker instead.
	ErrOfNode = errors.New("the directory belongs to a Kafka node: serve it, or open it for reading only")
	// ErrUnknownPartition is returned for a partition that the store does not hold.
	ErrUnknownPartition = logdir.ErrUnknownPartition
	// ErrReadOnly is returned for any attempt to change a store from [OpenReadOnly].
	ErrReadOnly = errors.New("log is open for reading only")
	// ErrLocked means that [Open] found the directory locked by another process.
	ErrLocked = vfs.ErrLocked
	// ErrDiskFull means that an append ran out of disk space. Nothing was appended, and appends succeed again once
	// space is free.
	ErrDiskFull = commitlog.ErrDiskFull
	// ErrCorrupt means that a read reached a corrupt batch, or offsets whose segment file was removed or shortened. The
	// error also wraps a *record.CorruptError with the location. The records after the corruption can still be read from
	// a later offset.
	//
	// To get missing records back, close the store and put the files back. To give them up instead, remove the
	// tidemark.missing.* files that [Open] has created in the partition's directory.
	ErrCorrupt = commitlog.ErrCorruptMessage
	// ErrClosed is returned by a closed store and by its logs.
	ErrClosed = commitlog.ErrClosed
)

// OffsetOutOfRangeError reports a read before the start or after the end of a log.
type OffsetOutOfRangeError = commitlog.OffsetOutOfRangeError

// Options configures a [Store]. The zero value is valid.
type Options struct {
	// Config holds Kafka topic configs, such as segment.bytes or compression.type, for all logs in the store. Missing
	// keys have Kafka's defaults, except that retention.ms is -1, which keeps records forever. The configs are not
	// saved, so pass them each time you open the store.
	Config map[string]string
	// Logger receives messages about recovery and failures. If it is nil, nothing is logged.
	Logger *slog.Logger
	// FS is the file system. If it is nil, the store uses the operating system's.
	FS vfs.FS
	// KeyIndex makes [Open] build a key index for each rolled segment in the background, so that [Log.Find] reads only the
	// parts that may hold a key. The index files are optional, and Kafka ignores them. Find uses those that exist
	// even without this option. [OpenReadOnly] builds none.
	KeyIndex bool
}

// Partition identifies a log in a store.
type Partition struct {
	Topic  string
	Number int32
}

func (p Partition) name() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: p.Topic, Partition: p.Number}
}

// Store is a log directory. Open it with [Open] or [OpenReadOnly].
type Store struct {
	dir      string
	base     vfs.FS // lacks the changes that a read-only store keeps in memory
	fs       vfs.FS
	files    *filecache.Cache // shared by all logs
	config   commitlog.Config
	set      *logdir.Manager // nil in a read-only store
	schedule *schedule

	checkpoints *checkpoint.Cache // shared by all logs

	mu     sync.Mutex
	logs   map[Partition]*Log
	closed bool
}

// openFiles limits the open log and index files of a store. A low descriptor limit reduces it further.
const openFiles = 1024

// Open opens a log directory for reading and appending, and creates it if needed. It recovers logs that were not closed
// cleanly, and saves any truncated bytes in a file next to the log. Retention runs in the background.
//
// It can fail with [ErrOfNode], [ErrLocked], an invalid config or an I/O error. It rejects logs that begin in the
// remote storage of a broker, with ErrOfNode.
func Open(dir string, o Options) (*Store, error) {
	s, err := newStore(dir, o)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(s.rejectNodeDir(), s.rejectTiered()); err != nil {
		return nil, err
	}
	s.openFilesOn(s.fs)
	s.schedule = &schedule{stop: make(chan struct{})}
	s.set, err = logdir.Open(logdir.Options{
		FS: s.fs, Files: s.files, Dirs: []string{dir}, Settings: logdir.DefaultSettings(), Clock: time.Now,
		Rand: mathrand.Uint64, NewID: newID, Scheduler: s.schedule, Logger: o.Logger,
	})
	if err != nil {
		return nil, err
	}
	checkpoints := s.readCheckpoints()
	assign := func(tp kafka.TopicPartition, id kafka.UUID) logdir.Assignment {
		// A partition without a checkpoint may be a copy of a tiered or compacted one, whose gaps are no loss.
		return logdir.Assignment{Assigned: true, TopicID: id, Config: s.config, Sole: checkpoints.Reached(tp).Certain}
	}
	if err := s.set.Load(context.Background(), assign); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.advanceHighWatermarks(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// advanceHighWatermarks moves each high watermark to the log end, because there are no replicas to wait for.
func (s *Store) advanceHighWatermarks() error {
	for _, tp := range s.set.Partitions() {
		log, err := s.set.Log(tp)
		if err != nil {
			return err
		}
		log.UpdateHighWatermark(log.EndOffset())
	}
	return nil
}

// OpenReadOnly opens a log directory for reading, even while a broker uses it. It changes nothing on disk: missing or
// wrong indexes are rebuilt in memory. Each log shows the records that existed when [Store.Log] first returned it. For
// a tiered topic, only the local segments are visible.
//
// It fails if a config is invalid, if dir is the directory of a single partition, or on an I/O error.
func OpenReadOnly(dir string, o Options) (*Store, error) {
	s, err := newStore(dir, o)
	if err != nil {
		return nil, err
	}
	s.openFilesOn(vfs.Overlay(s.fs))
	entries, err := s.fs.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if _, suffix, ok := layout.ParseFile(e.Name()); ok && suffix == layout.Log {
			return nil, fmt.Errorf("open %s: this is a partition directory; open its parent directory", dir)
		}
	}
	return s, nil
}

func newStore(dir string, o Options) (*Store, error) {
	if err := config.CheckTopicConfigs(o.Config); err != nil {
		return nil, err
	}
	configs := map[string]string{"retention.ms": "-1"} // a program that forgets its configs must not delete records
	maps.Copy(configs, o.Config)
	c, err := config.TopicDefaults(configs)
	if err != nil {
		return nil, err
	}
	c.RemoteStorageEnable = false // otherwise retention would wait forever for segments to be uploaded
	c.KeyIndex = o.KeyIndex
	s := &Store{dir: dir, fs: o.FS, config: c, logs: map[Partition]*Log{}, checkpoints: new(checkpoint.Cache)}
	if s.fs == nil {
		s.fs = vfs.OS()
	}
	s.base = s.fs
	return s, nil
}

// openFilesOn creates the file cache that all logs share.
func (s *Store) openFilesOn(fsys vfs.FS) {
	s.files = filecache.New(fsys, min(vfs.Descriptors()/4, openFiles))
	s.fs = s.files.FS()
	s.base = s.files.Yielding(s.base)
}

func newID() (id kafka.UUID) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}

// Partitions returns the partitions in the store, sorted by topic and number. It can fail with [ErrClosed] or, in a
// read-only store, with an I/O error.
func (s *Store) Partitions() ([]Partition, error) {
	if err := s.checkOpen(); err != nil {
		return nil, err
	}
	var out []Partition
	if s.set != nil {
		for _, tp := range s.set.Partitions() {
			out = append(out, Partition{tp.Topic, tp.Partition})
		}
	} else {
		entries, err := layout.ReadDir(s.fs, s.dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			p, ok := parsePartition(e.Name())
			if isDir, _ := vfs.IsFolder(s.fs, s.dir, e); ok && isDir {
				out = append(out, p)
			}
		}
	}
	slices.SortFunc(out, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
	return out, nil
}

// parsePartition parses the name of a directory. It rejects deleted, future and stray directories.
func parsePartition(partitionDir string) (Partition, bool) {
	f, ok := layout.ParsePartitionDir(partitionDir)
	return Partition{f.Topic, f.Partition}, ok && f.State == layout.Live
}

// Create creates the log of a partition, or returns the existing log.
//
// It can fail with [ErrReadOnly], [ErrClosed] or an I/O error. It also rejects a negative partition, and a topic name
// that is invalid or reserved in Kafka. On a case-insensitive file system, partitions must differ in more than case.
func (s *Store) Create(topic string, partition int32) (*Log, error) {
	if err := s.checkOpen(); err != nil {
		return nil, err
	}
	if s.set == nil {
		return nil, ErrReadOnly
	}
	if topic == kafka.MetadataTopic {
		return nil, fmt.Errorf("create %s-%d: the topic name is reserved for the metadata of a node", topic, partition)
	}
	if err := config.CheckTopicName(topic); err != nil {
		return nil, err
	}
	if partition < 0 {
		return nil, fmt.Errorf("create %s-%d: the partition number must not be negative", topic, partition)
	}
	tp := kafka.TopicPartition{Topic: topic, Partition: partition}
	log, err := s.set.Create(tp, newID(), s.config)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", tp, err)
	}
	return s.keep(Partition{topic, partition}, s.writableLog(log)), nil
}

// Log returns the log of an existing partition. It can fail with [ErrUnknownPartition], [ErrClosed] or an I/O error.
func (s *Store) Log(topic string, partition int32) (*Log, error) {
	if err := s.checkOpen(); err != nil {
		return nil, err
	}
	p := Partition{topic, partition}
	s.mu.Lock()
	known := s.logs[p]
	s.mu.Unlock()
	if known != nil {
		return known, nil
	}
	log, err := s.open(p)
	if err != nil {
		return nil, fmt.Errorf("log of %s-%d: %w", topic, partition, err)
	}
	return s.keep(p, log), nil
}

func (s *Store) open(p Partition) (*Log, error) {
	tp := p.name()
	if s.set != nil {
		log, err := s.set.Log(tp)
		if err != nil {
			return nil, err
		}
		return s.writableLog(log), nil
	}
	partitionDir := filepath.Join(s.dir, tp.String())
	if _, err := s.fs.Stat(partitionDir); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnknownPartition, err)
	}
	starts, err := s.checkpoints.ReadOffsets(s.base, filepath.Join(s.dir, checkpoint.LogStartOffsetFile))
	if err != nil {
		return nil, err
	}
	missing, err := s.findHoles(p, partitionDir)
	if err != nil {
		return nil, err
	}
	reader, err := commitlog.OpenReader(commitlog.Options{FS: s.fs, Files: s.files, Dir: partitionDir, Topic: p.Topic,
		Partition: p.Number, Config: s.config, Missing: missing,
		LastRun: recovery.LastRun{StartOffset: logdir.OwnStartOffset(s.fs, s.dir, partitionDir, starts[tp])}})
	if err != nil {
		return nil, err
	}
	return &Log{reader: reader, checkpoints: s.checkpoints}, nil
}

// keep caches a log. If two goroutines opened the same log at once, the first one wins.
func (s *Store) keep(p Partition, log *Log) *Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logs[p] == nil {
		s.logs[p] = log
	}
	return s.logs[p]
}

func (s *Store) checkOpen() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return fmt.Errorf("store %s: %w", s.dir, ErrClosed)
	}
	return nil
}

// Close flushes and closes all logs and unlocks the directory. After that, the store and its logs return [ErrClosed],
// and Close does nothing. If Close returns an I/O error, the next [Open] recovers the logs.
func (s *Store) Close() error {
	s.mu.Lock()
	closed := s.closed
	s.closed = true
	s.mu.Unlock()
	if closed {
		return nil
	}
	if s.set == nil {
		return s.closeReadOnly()
	}
	s.schedule.end()
	return s.set.Close(-1) // a store has no broker epoch
}

func (s *Store) closeReadOnly() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for _, l := range s.logs {
		errs = append(errs, l.reader.Close())
	}
	clear(s.logs)
	return errors.Join(errs...)
}
