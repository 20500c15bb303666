package survey

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
)

// askLags is the second round of a survey, in which the brokers compare committed offsets with their logs.
const askLags noderpc.Kind[lagRequest, []Lag] = "lags"

type lagRequest struct {
	Positions []group.Position `json:"Positions"`
	Reading   time.Duration    `json:"Reading"` // how long the broker may read timestamps
}

var errNotReady = errors.New("the broker is not ready")

// backlog is the part of a log that a group has not read.
type backlog struct {
	log  *commitlog.Log
	from logPosition
	end  int64
	lag  *Lag
}

// measureLocalLags measures lags on the local replicas. It reads timestamps for the largest lags first, in case time
// runs out.
func (s *Surveyor) measureLocalLags(ctx context.Context, b *Broker, q lagRequest) ([]Lag, error) {
	if b == nil {
		return nil, errNotReady
	}
	lags := make([]Lag, len(q.Positions))
	backlogs := make([]backlog, 0, len(q.Positions))
	for i, at := range q.Positions {
		p, err := b.Replicas.Partition(at.Topic, at.Partition)
		var log *commitlog.Log
		if err == nil {
			log, err = p.Log()
		}
		if err != nil || log == nil {
			lags[i].Partial = true
		} else if hw := p.HighWatermark(); at.Offset < hw {
			lags[i] = NewLag(at.Offset, log.StartOffset(), hw)
			backlogs = append(backlogs,
				backlog{log, logPosition{p.TopicID, p.ID, max(at.Offset, log.StartOffset())}, hw, &lags[i]})
		}
	}
	slices.SortFunc(backlogs, func(a, b backlog) int { return cmp.Compare(b.lag.Records, a.lag.Records) })
	s.unread.size = int(min(generationSize, s.o.MemoryLimit.Bytes()/limitPerEntry))
	s.unread.age(s.o.Clock())
	budget := s.newReadBudget(q.Reading)
	// Stop early, so that scanning a long run of aborted records cannot make the request time out.
	ctx, cancel := context.WithTimeout(ctx, s.timeLeft(ctx)*3/4)
	defer cancel()
	for _, l := range backlogs {
		s.readBacklogAge(ctx, l, budget)
		if l.lag.Deleted == 1 && budget.take() {
			l.lag.NoTransactions = logsearch.LacksTransactions(ctx, &l.log.Reader, l.log.ActiveProducers())
		}
	}
	return lags, nil
}

// readBacklogAge finds the first unread record of a backlog, and sets the lag in time. It continues the cached search
// for the same position. If the budget is spent or the read fails, it marks the lag as undated.
func (s *Surveyor) readBacklogAge(ctx context.Context, l backlog, budget *readBudget) {
	unread, stable := s.unread.get(l.from), l.log.LastStableOffset(l.end)
	if !unread.Found && unread.Offset < l.end {
		if l.lag.Undated = !budget.take(); !l.lag.Undated {
			var err error
			unread, err = logsearch.NextUnread(ctx, &l.log.Reader, unread.Offset, l.end, s.o.Memory)
			l.lag.Undated = err != nil
			if commitlog.NeedsTier(err) { // the segment's metadata gives a lower bound for the age
				l.lag.Waiting, l.lag.OldestMs = true, remoteMaxTimestamp(&l.log.Reader, unread.Offset)
				s.unread.put(l.from, unread)
				return
			}
		}
	}
	if unread.Found {
		*l.lag = l.lag.WithOldest(unread.Timestamp)
	}
	unread.Found = unread.Found && unread.Offset < stable // an open transaction may still be aborted
	s.unread.put(l.from, unread)
}

// unreadCache caches the searches for first unread records, so that a stuck group costs no reads, and a search that
// exceeds the time limit of one request continues in the next. Entries unused for two generations are dropped.
type unreadCache struct {
	young, old map[logPosition]logsearch.Unread
	born       time.Time
	size       int // maximum entries per generation
}

const (
	generationTime = 5 * time.Minute
	generationSize = 200_000
	// The cache gets one entry per limitPerEntry bytes of the memory limit, so both generations use about 3 % of it.
	limitPerEntry = 8 << 10
)

// age starts a new generation if the young one is full or too old, which drops the old one.
func (c *unreadCache) age(now time.Time) {
	if c.young == nil || now.Sub(c.born) >= generationTime || len(c.young) >= c.size {
		c.young, c.old, c.born = map[logPosition]logsearch.Unread{}, c.young, now
	}
}

func (c *unreadCache) put(at logPosition, r logsearch.Unread) {
	if len(c.young) < c.size {
		c.young[at] = r
	}
}

func (c *unreadCache) get(at logPosition) logsearch.Unread {
	if r, known := c.young[at]; known {
		return r
	}
	if r, known := c.old[at]; known {
		return r
	}
	return logsearch.Unread{Offset: at.offset}
}
