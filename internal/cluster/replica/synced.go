package replica

import (
	"maps"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// syncedReplicas tracks the replicas that a crash cannot shorten; see controller.ReplicaLog.Synced. The configs after a
// restart do not show how the log was written before it, so the set is stored in the log directories.
//
// A replica is added once it is in the ISR with flush.messages=1 and its log has been flushed. It is removed from the
// stored set before a higher flush.messages takes effect.
type syncedReplicas struct {
	saveMu await.Mutex // serializes the writes; taken before mu

	mu       locks.Mutex
	entries  map[*Partition]*syncedEntry
	flushing bool // flushSynced is running
}

type syncedEntry struct {
	inherited bool // the previous run had stored the replica
	flushed   bool
}

func (s *syncedReplicas) has(p *Partition) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[p]
	return e != nil && (e.inherited || e.flushed)
}

func (s *syncedReplicas) matching(keep func(*syncedEntry) bool) map[*Partition]*syncedEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := maps.Clone(s.entries)
	maps.DeleteFunc(found, func(_ *Partition, e *syncedEntry) bool { return !keep(e) })
	return found
}

func (s *syncedReplicas) remove(p *Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.entries, p)
}

// inheritSynced continues the sets of the broker's previous run. The caller holds changeMu.
func (r *replication) inheritSynced() {
	survived, damaged := map[kafka.TopicPartition]bool{}, map[kafka.TopicPartition]bool{}
	for _, files := range r.Survivors {
		if r.manager.opts.Dirs.RecoveredFully(files) {
			survived[files.Name()] = true
		} else {
			damaged[files.Name()] = true // the power did not fail, so synced records may be missing too
		}
	}
	defer r.inheritSurvivors(survived)
	for _, id := range r.manager.opts.Dirs.SyncedReplicas(r.PreviousBrokerEpoch) {
		p, err := r.manager.PartitionByID(id.TopicID, id.Partition)
		if err == nil && r.reachesCheckpoint(p) && !damaged[p.Name()] {
			r.addSynced(p, true)
		}
	}
}

// reachesCheckpoint is false at startup if the end of a log was corrupt or is missing.
func (r *replication) reachesCheckpoint(p *Partition) bool {
	return p.HighWatermark() >= r.manager.opts.Dirs.HighWatermark(p.Name())
}

func (p *Partition) isInSyncWithPeers() bool {
	state := p.State()
	return state.Leader >= 0 && len(state.Replicas) > 1 && state.inSync(p.nodeID)
}

// addSynced adds a replica if it qualifies. The caller holds changeMu.
func (r *replication) addSynced(p *Partition, inherited bool) {
	log, err := p.Log()
	if err != nil || log == nil || log.Config().FlushMessages > 1 {
		return
	}
	if !inherited && !p.isInSyncWithPeers() {
		return
	}
	s := &r.synced
	s.mu.Lock()
	start := s.entries[p] == nil && !s.flushing
	if s.entries[p] == nil {
		s.entries[p], s.flushing = &syncedEntry{inherited: inherited}, true
	}
	s.mu.Unlock()
	if start {
		r.spawn(r.flushSynced)
	}
}

// reconfigure applies changed configs to the logs, and updates the set. The caller holds changeMu.
func (r *replication) reconfigure(a *applyState, d *metadata.Delta) {
	if len(d.Configs()) == 0 {
		return
	}
	removed := false
	for p := range r.synced.matching(func(*syncedEntry) bool { return true }) {
		if r.manager.config(a, p.Topic).Log.FlushMessages > 1 {
			r.synced.remove(p)
			removed = true
		}
	}
	if removed {
		r.saveSynced()
	}
	r.manager.reconfigure(d)
	for _, p := range r.manager.Partitions() {
		r.addSynced(p, false)
	}
}

// flushSynced flushes the logs of new entries and stores the set, until there are no more.
func (r *replication) flushSynced() {
	for s := &r.synced; s.keepFlushing(); r.saveSynced() {
		for p, e := range s.matching(func(e *syncedEntry) bool { return !e.flushed }) {
			if r.ctx.Err() != nil {
				return
			}
			log, err := p.Log()
			if err == nil && log.RecoveryPoint() < log.EndOffset() {
				err = log.Flush()
			}
			s.mu.Lock()
			if e.flushed = true; err != nil {
				delete(s.entries, p)
			}
			s.mu.Unlock()
		}
	}
}

func (s *syncedReplicas) keepFlushing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flushing = false
	for _, e := range s.entries {
		s.flushing = s.flushing || !e.flushed
	}
	return s.flushing
}

func (r *replication) saveSynced() {
	s := &r.synced
	s.saveMu.Lock()
	defer s.saveMu.Unlock()
	var ids []kafka.TopicIDPartition
	for p := range s.matching(func(e *syncedEntry) bool { return e.flushed }) {
		if _, err := p.Log(); err != nil { // deleted or offline
			s.remove(p)
		} else {
			ids = append(ids, kafka.TopicIDPartition{TopicID: p.TopicID, Partition: p.ID})
		}
	}
	r.manager.opts.Dirs.SaveSyncedReplicas(r.BrokerEpoch(), ids, r.survivors.files()...)
}
