package cleaner

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
	"tidemark/vfs"
)

// Config holds the broker's log.cleaner.* configs. It may change while the cleaner runs.
type Config struct {
	Threads           int           // log.cleaner.threads; 0 disables compaction
	DedupeBufferBytes int64         // log.cleaner.dedupe.buffer.size, shared by all threads
	LoadFactor        float64       // log.cleaner.io.buffer.load.factor
	IOBufferBytes     int           // log.cleaner.io.buffer.size, shared by all threads
	BytesPerSecond    float64       // log.cleaner.io.max.bytes.per.second; unlimited unless positive
	Backoff           time.Duration // log.cleaner.backoff.ms, the sleep when there is nothing to do
}

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{Threads: 1, DedupeBufferBytes: 128 << 20, LoadFactor: 0.9, IOBufferBytes: 512 << 10,
		Backoff: 15 * time.Second}
}

// Options configures a cleaner. FS, Clock, Sleep and Logs are required.
type Options struct {
	FS     vfs.FS
	Config Config
	Clock  func() time.Time
	// Sleep waits for d. It returns an error if the context ends first.
	Sleep  func(ctx context.Context, d time.Duration) error
	Logger *slog.Logger // may be nil
	// Logs lists all available logs, regardless of their cleanup.policy.
	Logs func() []Partition
	// Compacted, if set, lists only the logs whose cleanup.policy includes compact. Every pass calls it twice.
	Compacted func() []Partition
	// Failed, if set, receives errors of a directory's checkpoint file. Each log reports its own errors.
	Failed func(dir string, err error)
	// MaxDecompressedBytes limits the decompressed size of a batch; 0 means 256 MiB.
	MaxDecompressedBytes int64
	Memory               record.Memory // memory limit for decompression; nil means no limit
	BatchMemory          record.Memory // the same for the stored batches
}

// Cleaner compacts logs in the background. Create it with [New].
type Cleaner struct {
	o           Options
	throttle    throttle
	checkpoints checkpoints
	metrics     Metrics
	repairs     sync.Map // for each partition under repair, a channel that is closed afterwards

	mu          locks.Mutex
	cfg         Config
	busy        map[kafka.TopicPartition]*job
	paused      map[kafka.TopicPartition]int // calls of Pause that have not been resumed
	uncleanable map[kafka.TopicPartition]UncleanablePartition
	skipped     map[kafka.TopicPartition]skipReasons // segments that compaction skips
	delayed     map[kafka.TopicPartition]bool        // see ExpiryDelayed
	unfinished  map[kafka.TopicPartition]int64       // the end of a round that has begun, until one completes
	stop        context.CancelFunc                   // stops the threads; nil if they are not running
	ctx         context.Context                      // canceled by stop
	idle        context.Context                      // idle threads sleep on it; a config change cancels it
	wake        context.CancelFunc                   // cancels idle
	running     int                                  // number of threads
	threads     sync.WaitGroup
}

// job is a running compaction of one log (a round), or a running deletion of old segments.
type job struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// UncleanablePartition is a partition whose compaction is suspended until the next startup.
type UncleanablePartition struct {
	Name   kafka.TopicPartition
	Dir    string // the log directory
	Reason error
}

// New returns a cleaner that is idle until [Cleaner.Start] or [Cleaner.Pass] is called.
func New(o Options) *Cleaner {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Compacted == nil {
		o.Compacted = o.Logs
	}
	c := &Cleaner{o: o, cfg: o.Config,
		busy:        make(map[kafka.TopicPartition]*job),
		paused:      make(map[kafka.TopicPartition]int),
		uncleanable: make(map[kafka.TopicPartition]UncleanablePartition),
		skipped:     make(map[kafka.TopicPartition]skipReasons),
		delayed:     make(map[kafka.TopicPartition]bool),
		unfinished:  make(map[kafka.TopicPartition]int64),
	}
	c.checkpoints.fs = o.FS
	c.checkpoints.logger = o.Logger
	c.throttle = throttle{now: o.Clock, sleep: o.Sleep, rate: o.Config.BytesPerSecond}
	return c
}

// Start starts the threads.
func (c *Cleaner) Start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil {
		return
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.idle, c.wake = context.WithCancel(c.ctx)
	c.startThreads()
}

// startThreads starts threads up to the configured number. The caller holds mu.
func (c *Cleaner) startThreads() {
	for ; c.running < c.cfg.Threads; c.running++ {
		ctx := c.ctx
		c.threads.Go(func() { c.work(ctx) })
	}
}

// Stop cancels the running rounds, which remove their unfinished files, and waits for the threads.
func (c *Cleaner) Stop() {
	c.mu.Lock()
	stop := c.stop
	c.stop = nil
	c.mu.Unlock()
	if stop != nil {
		stop()
	}
	c.threads.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = 0
}

// Configure changes the configs and wakes idle threads. The rate applies at once, and the rest from the next round.
func (c *Cleaner) Configure(cfg Config) {
	c.throttle.setRate(cfg.BytesPerSecond)
	c.mu.Lock()
	defer c.mu.Unlock()
	if cfg == c.cfg {
		return
	}
	c.cfg = cfg
	maps.DeleteFunc(c.uncleanable, func(_ kafka.TopicPartition, u UncleanablePartition) bool {
		return errors.Is(u.Reason, errMapTooSmall) // the buffer may be large enough now
	})
	if c.stop != nil {
		c.wake()
		c.idle, c.wake = context.WithCancel(c.ctx)
		c.startThreads()
	}
}

func (c *Cleaner) config() Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cfg
}

// work is the loop of one thread. It compacts the dirtiest log, or sleeps if no log is due.
func (c *Cleaner) work(ctx context.Context) {
	for ctx.Err() == nil && c.needed() {
		if c.Pass(ctx) {
			continue
		}
		c.mu.Lock()
		idle := c.idle
		backoff := c.cfg.Backoff
		c.mu.Unlock()
		_ = c.o.Sleep(idle, backoff) // the loop checks ctx
	}
}

// needed reports whether the calling thread should continue. If not, it no longer counts as running.
func (c *Cleaner) needed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running > c.cfg.Threads {
		c.running--
		return false
	}
	return true
}

// Pause cancels a running round on a partition and waits for it. No new round starts until the caller calls resume,
// which it must do exactly once.
func (c *Cleaner) Pause(tp kafka.TopicPartition) (resume func()) {
	c.mu.Lock()
	c.paused[tp]++
	j := c.busy[tp]
	c.mu.Unlock()
	if j != nil {
		j.cancel()
		<-j.done
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.paused[tp]--; c.paused[tp] <= 0 {
			delete(c.paused, tp)
		}
	}
}

// begin reserves a partition until the returned function is called. It fails if the partition is busy or paused.
func (c *Cleaner) begin(ctx context.Context, tp kafka.TopicPartition) (context.Context, func(), bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busy[tp] != nil || c.paused[tp] > 0 {
		return nil, nil, false
	}
	ctx, end := c.reserve(ctx, tp)
	return ctx, end, true
}

// reserve registers a job for a partition that has none. The caller holds mu.
func (c *Cleaner) reserve(ctx context.Context, tp kafka.TopicPartition) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancel(ctx)
	j := &job{cancel: cancel, done: make(chan struct{})}
	c.busy[tp] = j
	return ctx, func() {
		c.mu.Lock()
		delete(c.busy, tp)
		c.mu.Unlock()
		cancel()
		close(j.done)
	}
}

// Forget drops the state of partitions that were deleted from a log directory. Errors go to Options.Failed.
func (c *Cleaner) Forget(dir string, tps ...kafka.TopicPartition) {
	c.mu.Lock()
	for _, tp := range tps {
		delete(c.uncleanable, tp)
		delete(c.skipped, tp)
		delete(c.delayed, tp)
		delete(c.unfinished, tp)
	}
	c.mu.Unlock()
	c.updateCheckpoint(dir, func(all checkpoint.Offsets) {
		for _, tp := range tps {
			delete(all, tp)
		}
	})
}

// Moved transfers the first dirty offset of a paused partition to its new log directory.
func (c *Cleaner) Moved(tp kafka.TopicPartition, from, to string) {
	offset, known, _ := c.checkpoints.get(from, tp) // Forget reports the error; without an offset, the whole log is dirty
	c.Forget(from, tp)
	c.updateCheckpoint(to, func(all checkpoint.Offsets) {
		delete(all, tp)
		if known {
			all[tp] = offset
		}
	})
}

// FirstDirty returns a partition's entry in the checkpoint of a log directory, or false if it has none.
func (c *Cleaner) FirstDirty(dir string, tp kafka.TopicPartition) (int64, bool, error) {
	return c.checkpoints.get(dir, tp)
}

// CleanedTo returns the offset below which records may have replaced older ones, or 0. Unlike [Cleaner.FirstDirty], it
// includes a round that has replaced only some of its segments.
func (c *Cleaner) CleanedTo(dir string, tp kafka.TopicPartition) (int64, error) {
	c.mu.Lock()
	unfinished := c.unfinished[tp] // read first, because a round updates the checkpoint before it removes this entry
	c.mu.Unlock()
	checkpointed, _, err := c.checkpoints.get(dir, tp)
	return max(unfinished, checkpointed), err
}

// noteUnfinished records the end of a round, or removes the entry if end is 0.
func (c *Cleaner) noteUnfinished(tp kafka.TopicPartition, end int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if end == 0 {
		delete(c.unfinished, tp)
	} else {
		c.unfinished[tp] = max(c.unfinished[tp], end)
	}
}

// EditCheckpoint durably changes the checkpoint of a log directory. edit must not call the cleaner.
func (c *Cleaner) EditCheckpoint(dir string, edit func(checkpoint.Offsets)) error {
	return c.checkpoints.change(dir, func(kafka.TopicPartition) bool { return true }, edit)
}

// updateCheckpoint changes the checkpoint of a directory.
func (c *Cleaner) updateCheckpoint(dir string, change func(checkpoint.Offsets)) {
	exists := make(map[kafka.TopicPartition]bool)
	for _, p := range c.o.Logs() {
		if p.Dir == dir {
			exists[p.Name] = true
		}
	}
	err := c.checkpoints.change(dir, func(tp kafka.TopicPartition) bool { return exists[tp] }, change)
	if err != nil && c.o.Failed != nil {
		c.o.Failed(dir, err)
	}
}
