package coordinator

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/java/javahash"
	"tidemark/record"
)

// Options configures a [Runtime]. NewShard, Clock and Timer are required.
type Options[S Shard] struct {
	Topic    string // name of the internal topic, for log messages
	NewShard func(e *Env) S
	Clock    func() time.Time
	Timer    replica.Timer
	// Go runs a task soon, on another goroutine. If it is nil, the runtime uses its own workers.
	Go func(task func())
	// WriteTimeout is how long a command waits for its write to be replicated. The default is 5 s.
	WriteTimeout time.Duration
	// LoadBytes is the read size during loading. The default is 5 MiB.
	LoadBytes int
	Codec     record.Codec // for all batches but markers
	Logger    *slog.Logger // nil disables logging
	// Loaded, if set, is called after each completed load.
	Loaded func(partition int32, records int, took time.Duration)
}

const (
	defaultWriteTimeout = 5 * time.Second
	defaultLoadBytes    = 5 << 20
)

// Runtime runs the shards of the partitions of one internal topic that this broker leads.
type Runtime[S Shard] struct {
	o       Options[S]
	workers *workers

	mu         locks.RWMutex
	partitions map[int32]*partition[S]
}

// NewRuntime returns a runtime without partitions; Elect adds them.
func NewRuntime[S Shard](o Options[S]) *Runtime[S] {
	w := newWorkers()
	if o.Go == nil {
		o.Go = w.run
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.WriteTimeout = cmp.Or(o.WriteTimeout, defaultWriteTimeout)
	o.LoadBytes = cmp.Or(o.LoadBytes, defaultLoadBytes)
	return &Runtime[S]{o: o, workers: w, partitions: map[int32]*partition[S]{}}
}

// Elect begins to load a partition that this broker leads from now on, in the background. It unloads the state of an
// earlier epoch. If leaderEpoch is not newer, it does nothing.
func (r *Runtime[S]) Elect(id int32, leaderEpoch int32, log Log) {
	r.mu.Lock()
	old := r.partitions[id]
	if old != nil && old.env.epoch >= leaderEpoch {
		r.mu.Unlock()
		return
	}
	p := newPartition(&r.o, id, leaderEpoch, log)
	r.partitions[id] = p
	r.mu.Unlock()
	if old != nil {
		old.unload()
	}
	r.o.Go(p.load)
}

// Resign unloads a partition that this broker no longer leads.
func (r *Runtime[S]) Resign(id int32) {
	r.mu.Lock()
	p := r.partitions[id]
	delete(r.partitions, id)
	r.mu.Unlock()
	if p != nil {
		p.unload()
	}
}

// Close unloads all partitions.
func (r *Runtime[S]) Close() {
	for _, id := range r.Partitions() {
		r.Resign(id)
	}
	r.workers.close()
}

// Partitions lists the partitions that are loaded or loading, in no particular order.
func (r *Runtime[S]) Partitions() []int32 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.AppendSeq(make([]int32, 0, len(r.partitions)), maps.Keys(r.partitions))
}

// Do runs a command on a partition's shard and returns immediately.
func (r *Runtime[S]) Do(id int32, c Command[S]) {
	err := ErrNotCoordinator
	if p := r.partition(id); p != nil {
		if err = p.submit(func() { p.run(c) }); err == nil {
			return
		}
	}
	notify(c.Done, err)
}

// Read is like Do, for a command that does not change the shard. If the partition is idle, the command runs on the
// caller's goroutine, because waking another one would cost more than most reads. It never waits for other commands.
func (r *Runtime[S]) Read(id int32, key string, read func(S), done func(error)) {
	if p := r.partition(id); p != nil && p.tryEnterLoop() {
		defer p.leaveLoop()
		read(p.shard)
		p.completeRead(done)
		return
	}
	r.Do(id, Command[S]{Key: key, Done: done, Run: func(s S) *Write {
		read(s)
		return nil
	}})
}

func (r *Runtime[S]) partition(id int32) *partition[S] {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.partitions[id]
}

// PartitionFor maps a group or transactional id to one of n partitions.
//
// It matches Kafka's Utils.abs(key.hashCode) % n, where abs(math.MinInt32) is 0.
func PartitionFor(key string, n int32) int32 {
	h := javahash.String(key)
	if h == -h {
		h = 0
	}
	return max(h, -h) % n
}
