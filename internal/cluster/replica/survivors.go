package replica

import (
	"maps"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// survivors tracks the replicas that have lost no write since they were last in the ISR; see
// controller.ReplicaLog.Survived. A replica is added when it is in the ISR, or when it has survived the previous run.
// So a process crash after a power loss proves nothing, unless the replica was in sync between the two.
type survivors struct {
	mu      locks.Mutex
	logs    map[*Partition]trackedLog
	pending []*Partition // wait for identifyPending; nil unless that is running
}

type trackedLog struct {
	log      *commitlog.Log
	files    *logdir.LogFiles // nil until they are identified
	survived bool
}

func (s *survivors) has(p *Partition) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logs[p].survived
}

// files returns what must be stored, and forgets the replicas that are deleted or offline.
func (s *survivors) files() (all []logdir.LogFiles) {
	s.mu.Lock()
	logs := maps.Clone(s.logs)
	s.mu.Unlock()
	for p, tracked := range logs {
		if _, err := p.Log(); err != nil {
			s.remove(p)
		} else if tracked.files != nil {
			all = append(all, *tracked.files)
		}
	}
	return all
}

func (s *survivors) remove(p *Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.logs, p)
}

func (s *survivors) takePending() []*Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.pending
	if s.pending = nil; len(taken) > 0 {
		s.pending = []*Partition{}
	}
	return taken
}

// inheritSurvivors adds the replicas that have survived the previous run. The caller holds changeMu.
func (r *replication) inheritSurvivors(survived map[kafka.TopicPartition]bool) {
	for _, p := range r.manager.Partitions() {
		if survived[p.Name()] && r.reachesCheckpoint(p) {
			r.trackFiles(p, true)
		}
	}
}

// trackFiles adds a replica if it qualifies, or updates one that has a new log. The caller holds changeMu.
func (r *replication) trackFiles(p *Partition, survived bool) {
	log, err := p.Log()
	if err != nil || log == nil || !survived && !p.isInSyncWithPeers() {
		return
	}
	s := &r.survivors
	s.mu.Lock()
	start := s.logs[p].log != log && s.pending == nil
	if s.logs[p].log != log {
		s.logs[p], s.pending = trackedLog{log: log, survived: survived}, append(s.pending, p)
	}
	s.mu.Unlock()
	if start {
		r.spawn(r.identifyPending)
	}
}

func (r *replication) identifyPending() {
	s := &r.survivors
	for pending := s.takePending(); len(pending) > 0; pending = s.takePending() {
		for _, p := range pending {
			if r.ctx.Err() != nil {
				return
			}
			files, known := r.manager.opts.Dirs.IdentifyLog(p.Name())
			s.mu.Lock()
			if tracked, listed := s.logs[p]; listed && known {
				tracked.files = &files
				s.logs[p] = tracked
			}
			s.mu.Unlock()
		}
		r.saveSynced()
	}
}
