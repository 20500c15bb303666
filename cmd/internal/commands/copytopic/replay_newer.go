package copytopic

import (
	"context"
	"maps"

	"tidemark/internal/kafka"
)

// sourceMarks has an offset for each source partition. A topic that was created again has other keys.
type sourceMarks map[string]int64

func (s ReplaySource) key() string { return s.Name().String() + " " + s.TopicID }

// predecessor is what a plan needs to know about the one that it follows.
type predecessor struct {
	plan       *replayPlan
	partitions []*partition
}

// Advance leaves the saved plan, which must have no remaining records unless this is a dry run. The next Survey makes a
// plan for the offsets after it, and Write replaces the saved plan with that one.
func (r *Replay) Advance(ctx context.Context) error {
	r.remaining.spool.close()
	r.previous = &predecessor{r.plan, r.partitions}
	r.plan, r.partitions, r.remaining = nil, nil, replaySurvey{}
	r.resumed, r.earlier = false, 0
	r.store.started = false
	return r.target.findOffsets(ctx)
}

// follow makes a new plan start where another one ends. It keeps the identity of the replay even if the source has new
// partitions, so that it recognizes the earlier output.
func (p *replayPlan) follow(previous *replayPlan) {
	p.Generation = previous.Generation + 1
	p.ProducerID = previous.nextProducerID()
	p.Covered = sourceMarks{}
	maps.Copy(p.Covered, previous.Covered)
	for _, s := range previous.Sources {
		p.Covered[s.key()] = max(p.Covered[s.key()], s.End)
	}
	for i, s := range p.Sources {
		p.Sources[i].Start = p.Covered[s.key()]
	}
}

// NewerOffsets returns how many offsets the sources have gained since the saved plan was made. They need not hold
// selected records.
func (r *Replay) NewerOffsets() (n int64) {
	if !r.resumed {
		return 0
	}
	seen := r.plan.examined()
	for _, s := range r.selection.Sources {
		n += max(s.End-seen[s.key()], 0)
	}
	return n
}

// DeletedOffsets returns how many offsets the sources have both gained and lost since the preceding plan.
func (r *Replay) DeletedOffsets(logStart func(kafka.TopicPartition) int64) (n int64) {
	if r.previous == nil {
		return 0
	}
	seen := r.previous.plan.examined()
	for _, s := range r.selection.Sources {
		if s.End > seen[s.key()] {
			n += max(min(logStart(s.Name()), s.End)-seen[s.key()], 0)
		}
	}
	return n
}

// examined returns the offsets up to which the survey of a plan has read.
func (p *replayPlan) examined() sourceMarks {
	seen := sourceMarks{}
	maps.Copy(seen, p.Seen)
	for _, s := range p.Sources {
		seen[s.key()] = max(seen[s.key()], s.End) // the survey may have waited for a transaction
	}
	return seen
}
