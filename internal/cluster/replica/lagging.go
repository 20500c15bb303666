package replica

import "time"

// LaggingFollower is a follower that is out of sync, or for which writes wait.
type LaggingFollower struct {
	ID int32 `json:"ID"`
	// End is the follower's log end offset, or -1 if it has not fetched from this leader.
	End int64 `json:"End"`
	// BehindMs is the time since the follower was last caught up, or 0 if it never caught up with this leader.
	BehindMs int64 `json:"BehindMs"`
	// StalledMs is the time for which this leader has not seen End change.
	StalledMs int64 `json:"StalledMs,omitempty"`
}

// usualDelay is the longest that a healthy follower takes to catch up.
const usualDelay = time.Second

// LaggingFollowers returns nil unless this broker leads the partition.
func (p *Partition) LaggingFollowers() (all []LaggingFollower) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.offline != nil || p.tracker == nil {
		return nil
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	in := p.isrInput()
	for i := range p.tracker.followers {
		f := &p.tracker.followers[i]
		var behind time.Duration
		if at := f.caughtUp(); !at.IsZero() {
			behind = in.now.Sub(at)
		}
		if !in.state.inSync(f.id) || f.end < in.logEnd && behind > usualDelay {
			all = append(all, LaggingFollower{f.id, f.end, behind.Milliseconds(), in.now.Sub(f.movedAt).Milliseconds()})
		}
	}
	return all
}
