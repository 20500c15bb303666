package coordinator

import (
	"errors"
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/group/stored"
)

// groupShard is one partition of __consumer_offsets. It implements [Shard], and group.Host for its state machine.
type groupShard struct {
	g       *Groups
	env     *Env
	machine *group.StateMachine
	unknown int // number of records skipped because their type is unknown
}

func (g *Groups) newShard(e *Env) *groupShard {
	s := &groupShard{g: g, env: e}
	s.machine = group.New(g.o.Machine, s)
	return s
}

func (s *groupShard) NowMs() int64                    { return s.env.Now().UnixMilli() }
func (s *groupShard) SetTimer(key string, atMs int64) { s.env.SetTimer(key, time.UnixMilli(atMs)) }
func (s *groupShard) StopTimer(key string)            { s.env.StopTimer(key) }

func (s *groupShard) Replay(r ReplayedRecord) error {
	err := s.machine.Replay(group.ReplayedRecord{Offset: r.Offset, TimestampMs: r.Timestamp, ProducerID: r.ProducerID,
		Key: r.Key, Value: r.Value})
	if errors.Is(err, stored.ErrUnknownRecord) {
		s.unknown++
		return nil
	}
	return err
}

func (s *groupShard) ReplayMarker(producerID int64, _ int16, commit bool) {
	s.machine.ReplayMarker(producerID, commit)
}

func (s *groupShard) Loaded() {
	if s.unknown > 0 {
		s.g.o.Logger.Info("ignoring the records of unsupported group types; they stay in the log",
			"partition", s.env.Partition(),
			"records", s.unknown)
	}
	for _, w := range s.machine.Loaded() {
		s.writeNow(w)
	}
	s.erase(s.machine.EraseRecreated(s.g.o.Machine.Image().Topic, tombstoneBatchBytes))
	s.expireLater()
}

func (s *groupShard) Unloaded() { s.machine.Unloaded(ErrNotCoordinator) }

func (s *groupShard) Timeout(key string) {
	if key == expiryTimer {
		s.erase(s.machine.Expire(tombstoneBatchBytes))
		s.expireLater()
		return
	}
	if w := s.machine.Timeout(key); w != nil {
		s.env.Run(func() *Write { return s.write(w) }, w.Stored)
	}
}

func (s *groupShard) expireLater() { s.env.SetTimer(expiryTimer, s.env.Now().Add(s.g.o.ExpireEvery)) }

// write converts the state machine's write for the runtime.
func (s *groupShard) write(w *group.Write) *Write {
	if w == nil {
		return nil
	}
	return &Write{Records: w.Records, Apply: w.Apply}
}

// writeNow appends a write that the state machine initiated, before another command can make it stale. It returns false
// if the append failed.
func (s *groupShard) writeNow(w *group.Write) (ok bool) {
	ok = true
	s.env.Run(func() *Write { return s.write(w) }, func(err error) {
		ok = err == nil
		w.Stored(err)
		s.noteWrite(err)
	})
	return ok
}

// erase appends tombstones. It stops at the first failure, because a group must not be deleted before its offsets.
func (s *groupShard) erase(all []*group.Write) {
	for _, w := range all {
		if !s.writeNow(w) {
			return
		}
	}
}

// noteWrite logs the failure of a write for which no client waits.
func (s *groupShard) noteWrite(err error) {
	if err != nil {
		s.g.o.Logger.Warn("cannot write group records", "partition", s.env.Partition(), "error", err)
	}
}
