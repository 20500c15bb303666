package replica

import "time"

// Straggler is a follower that is out of sync, or for which writes wait.
type Straggler struct {
	ID int32 `json:"ID"`
	// End is its log end, or -1 if it has not fetched from this leader.
	End int64 `json:"End"`
	// BehindMs is the time since it last had all records, or 0 if it never had them from this leader.
	BehindMs int64 `json:"BehindMs"`
}

// usualDelay is the longest that a follower in good health takes to catch up.
const usualDelay = time.Second

// Stragglers returns nil unless this broker leads the partition.
func (p *Partition) Stragglers() (all []Straggler) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.offline != nil || p.sync == nil {
		return nil
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	m := p.moment()
	for i := range p.sync.followers {
		f := &p.sync.followers[i]
		var behind time.Duration
		if at := f.caughtUp(); !at.IsZero() {
			behind = m.now.Sub(at)
		}
		if !m.state.inSync(f.id) || f.end < m.logEnd && behind > usualDelay {
			all = append(all, Straggler{f.id, f.end, behind.Milliseconds()})
		}
	}
	return all
}
