package coordinator

import (
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/share/sharestate"
)

// Timer keys of a share shard. The timers are started when a record is applied, so an idle shard soon has none running.
const (
	snapshotTimer = "snapshot"
	pruneTimer    = "prune"
)

// shareShard is one partition of __share_group_state. It implements [Shard].
type shareShard struct {
	c        *Shares
	env      *Env
	machine  *sharestate.StateMachine
	replayed bool // the log has records
	loaded   bool
	pending  map[string]bool // keys of the running timers
}

func (c *Shares) newShard(e *Env) *shareShard {
	return &shareShard{c: c, env: e, pending: map[string]bool{}, machine: sharestate.New(sharestate.Options{
		Image: c.o.Image, NowMs: func() int64 { return e.Now().UnixMilli() }, UpdatesPerSnapshot: c.o.UpdatesPerSnapshot})}
}

func (s *shareShard) Replay(r ReplayedRecord) error {
	if !s.loaded && group.IsEarlyAccess(s.c.o.Image(), group.ShareType) {
		return nil
	}
	before := s.machine.Len()
	err := s.machine.Replay(r.Offset, r.Key, r.Value)
	s.replayed = true
	if s.loaded {
		s.c.Writes.Add(1)
		s.c.Held.Add(int64(s.machine.Len() - before))
		s.startTimers()
	}
	return err
}

func (*shareShard) ReplayMarker(int64, int16, bool) {}

func (s *shareShard) Loaded() {
	s.loaded = true
	s.c.Held.Add(int64(s.machine.Len()))
	if s.replayed {
		s.startTimers()
	}
}

func (s *shareShard) Unloaded() {
	if s.loaded {
		s.c.Held.Add(-int64(s.machine.Len()))
	}
}

func (s *shareShard) startTimers() {
	s.start(snapshotTimer, s.c.o.SnapshotEvery)
	s.start(pruneTimer, s.c.o.PruneEvery)
}

func (s *shareShard) start(timer string, after time.Duration) {
	if after > 0 && !s.pending[timer] {
		s.pending[timer] = true
		s.env.SetTimer(timer, s.env.Now().Add(after))
	}
}

func (s *shareShard) Timeout(timer string) {
	s.pending[timer] = false
	if timer == pruneTimer {
		s.prune()
		return
	}
	// Orphans belong to topics that were deleted while this partition had no coordinator. They are not dropped right after
	// loading, because a missing topic may also be a new one that this broker has not learned of yet.
	for _, k := range s.machine.Orphans() {
		s.writeLater(k, s.dropOrphan)
	}
	for _, k := range s.machine.StaleKeys(s.c.o.SnapshotEvery.Milliseconds()) {
		s.writeLater(k, s.machine.Refresh)
	}
	if !s.machine.IsIdle() {
		s.start(snapshotTimer, s.c.o.SnapshotEvery)
	}
}

// dropOrphan returns the tombstone of a share partition, unless its topic has arrived in the metadata.
func (s *shareShard) dropOrphan(k sharestate.Key) *sharestate.Record {
	if s.c.o.Image().TopicByID(k.TopicID) != nil {
		return nil
	}
	return s.machine.Drop(k)
}

// writeLater queues a write for one share partition. Using a command for each keeps batches within the log's size
// limit.
func (s *shareShard) writeLater(k sharestate.Key, decide func(sharestate.Key) *sharestate.Record) {
	s.env.Do(k.String(), func() *Write { return shareWrite(decide(k)) }, s.retryOnError)
}

// retryOnError restarts the timers if a snapshot or pruning failed. It may be called from any goroutine.
func (s *shareShard) retryOnError(err error) {
	if err == nil {
		return
	}
	s.c.runtime.o.Logger.Debug("share state maintenance failed", "partition", s.env.Partition(), "error", err)
	s.env.Do("", func() *Write {
		s.startTimers()
		return nil
	}, nil)
}

// prune removes the redundant start of the log, once the snapshots that replace it are on all in-sync replicas.
func (s *shareShard) prune() {
	var needed int64
	s.c.runtime.Do(s.env.Partition(), Command[*shareShard]{
		Run: func(current *shareShard) *Write {
			// After another election, the partition has a new shard. needed then stays 0, and nothing is pruned.
			if current == s {
				needed = s.machine.FirstNeededOffset()
			}
			return nil
		},
		Done: func(err error) {
			if log, ok := s.env.log.(prunableLog); ok && err == nil {
				s.c.runtime.o.Go(func() { s.retryOnError(log.Prune(needed)) })
			}
			s.retryOnError(err)
		},
	})
}

// prunableLog is a [Log] whose start offset can be advanced.
type prunableLog interface {
	// Prune removes the records below an offset. It may wait for the disk.
	Prune(offset int64) error
}

// Prune flushes the log first. Otherwise a power loss could keep the new start offset but lose the snapshots after it.
func (l partitionLog) Prune(offset int64) error {
	log, err := l.Log()
	if err != nil || offset <= log.StartOffset() {
		return appendError(err)
	}
	if err = log.Flush(); err == nil {
		_, err = l.DeleteRecords(offset)
	}
	return appendError(err)
}

func shareWrite(r *sharestate.Record) *Write {
	if r == nil {
		return nil
	}
	key, value := r.Encode()
	return &Write{Records: []Record{{key, value}}}
}
