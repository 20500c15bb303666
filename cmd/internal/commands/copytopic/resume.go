package copytopic

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/parallel"
)

// optionalStore keeps the checkpoints of the command, which can also run without them. It is safe for concurrent use.
type optionalStore struct {
	env         *cli.Env
	checkpoints checkpointStore

	mu       sync.Mutex
	disabled bool
	used     bool // the store is not empty
}

// save disables the checkpoints if permission is denied, unless one is already stored and would become outdated.
func (s *optionalStore) save(ctx context.Context, id int32, c checkpoint) error {
	s.mu.Lock()
	disabled := s.disabled
	s.mu.Unlock()
	if disabled {
		return nil
	}
	err := s.checkpoints.save(ctx, map[int32]checkpoint{id: c})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used = s.used || err == nil
	if denied(err) && !s.used {
		s.disable(err)
		return nil
	}
	return err
}

func (s *optionalStore) disable(cause error) {
	if !s.disabled {
		s.env.Advise("warning: this copy cannot resume automatically without --checkpoint-file: %v", cause)
	}
	s.disabled = true
}

// resume continues from the checkpoints of an unfinished copy. Any other record in the target needs --append.
func (c *copier) resume(ctx context.Context) error {
	saved, err := c.loadCheckpoints(ctx)
	if err != nil {
		return err
	}
	reader := c.target.newReader(ctx)
	defer reader.close()
	return parallel.For(maxParallel, len(c.target.offsets), func(i int) (err error) {
		existing := c.target.offsets[i]
		others := !existing.empty()
		if i < len(c.partitions) {
			p := c.partitions[i]
			p.TargetStart, p.TargetOffset = existing.start, existing.end
			p.checkedAt = time.Now()
			if last, ok := saved[p.id]; ok {
				if others, err = c.resumePartition(reader, p, last.upgraded()); err != nil {
					return fmt.Errorf("resume the copy to %s-%d: %w", c.as, p.id, err)
				}
			}
		}
		switch {
		case !others || c.appends:
			return nil
		case len(saved) > 0:
			return fmt.Errorf("topic %s at %s already has records that are not from the unfinished copy: pass --append "+
				"to resume the copy after them", c.as, c.to)
		}
		return fmt.Errorf("topic %s at %s already has records, and no unfinished copy was found: pass --as to choose "+
			"another topic, or --append to write after them, which duplicates any that were copied before", c.as, c.to)
	})
}

func (c *copier) loadCheckpoints(ctx context.Context) (map[int32]checkpoint, error) {
	id := copyID(c.source, c.target)
	c.store.checkpoints = newCheckpointStore(c.checkpointFile, id, &groupStore{target: c.target, group: groupPrefix + id})
	hasRecords := c.target.hasRecords()
	saved, err := c.store.checkpoints.load(ctx)
	switch {
	case err == nil:
	case ctx.Err() != nil || c.checkpointFile != "":
		return nil, err
	case denied(err) || errors.Is(err, errNoOffsetsTopic) || !hasRecords:
		c.store.disable(err)
	default:
		return nil, fmt.Errorf("cannot tell whether there is a copy to resume; try again later: %w", err)
	}
	for id, last := range saved {
		wrote := last.Records > 0 || int(id) < len(c.target.offsets) && c.target.offsets[id].end > last.TargetOffset
		if wrote && !hasRecords {
			c.env.Advise("the records of an unfinished copy were deleted from topic %s, so the copy starts again", c.as)
			return nil, c.store.checkpoints.clear(ctx)
		}
	}
	c.store.used = len(saved) > 0
	return saved, nil
}

// resumePartition searches the target for the records that were sent last. It reports whether other clients have
// written since the checkpoint.
func (c *copier) resumePartition(reader *topicReader, p *partition, last checkpoint) (others bool, err error) {
	existing := c.target.offsets[p.id]
	switch {
	case len(last.Sent) > 0 && last.Producer == nil:
		return false, errors.New("its checkpoint is corrupt")
	case last.Uncommitted != p.Uncommitted:
		return false, fmt.Errorf("it was started with another isolation level: pass --isolation %s",
			map[bool]string{false: committed, true: uncommitted}[last.Uncommitted])
	case existing.end < last.TargetOffset:
		return false, fmt.Errorf("the target has lost its %v: pass --as to copy to another topic",
			offsetRange{existing.end, last.TargetOffset})
	case p.end < last.Next || len(last.Sent) > 0 && p.end < last.Sent.end():
		return false, fmt.Errorf("the source now ends at offset %d, before records that were read from it: use the "+
			"same source, or pass --as to copy to another topic", p.end)
	}
	p.checkpoint = last
	if len(p.Sent) == 0 {
		p.Sent = nil
		others = max(existing.start, p.TargetOffset) < existing.end
	} else {
		others, err = reader.findWritten(p, existing)
		p.skipSent()
	}
	if p.Producer != nil && !p.Producer.idempotent() && p.Sent == nil { // the target may give out ids by now
		p.Producer = nil
	}
	return others, err
}

// skipSent moves Next past the records in Sent that the target has. Unlike counting them in the source, that is right
// even if compaction has removed some since.
func (p *partition) skipSent() {
	for len(p.Sent) > 0 && p.ahead >= p.Sent[0].records {
		p.ahead -= p.Sent[0].records
		p.Next = p.Sent[0].end
		p.Sent = p.Sent[1:]
	}
	if len(p.Sent) == 0 {
		p.Sent = nil
		return
	}
	if s := &p.Sent[0]; p.ahead > 0 && !s.hasGaps() {
		s.first += p.ahead
		s.records -= p.ahead
		p.Next = s.first
		p.ahead = 0
	}
}
