package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/observe/web"
	"tidemark/internal/observe/why"
)

// pageSource gives the page the partitions and coordinators of a broker that is ready.
type pageSource struct {
	node    func() *Node
	explain func(context.Context, why.Question) (*why.Report, error)

	mu       sync.Mutex // guards report and its time
	report   *why.Report
	reported time.Time
}

// A diagnosis reads samples of the logs, so the front page limits its time and reuses its result.
const (
	attentionTime = 5 * time.Second
	attentionLife = 10 * time.Second
)

func (s *pageSource) Attention(ctx context.Context) (*why.Report, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.reported) < attentionLife {
		return s.report, nil
	}
	limited, cancel := context.WithTimeout(ctx, attentionTime)
	defer cancel()
	report, err := s.explain(limited, why.Question{})
	if err == nil && ctx.Err() == nil {
		s.report, s.reported = report, time.Now()
	}
	return report, err
}

func (s *pageSource) Topics() []web.Topic {
	topics := map[string]web.Topic{}
	for _, p := range s.node().Replicas.Partitions() {
		t := topics[p.Topic]
		t.Name, t.Partitions = p.Topic, t.Partitions+1
		if log, err := p.Log(); err == nil && log != nil {
			bytes, _ := log.SizeBytes() // the page of the topic shows the error
			t.Bytes += bytes
		}
		topics[p.Topic] = t
	}
	return slices.Collect(maps.Values(topics))
}

func (s *pageSource) Partitions(topic string) (out []web.Partition) {
	image := s.node().Image()
	for _, p := range s.node().Replicas.Partitions() {
		if p.Topic != topic {
			continue
		}
		one := web.Partition{Topic: topic, ID: p.ID, HighWatermark: p.HighWatermark(),
			OnlyTidemark: image.OnlyTidemarkServes(p.Name())}
		switch log, err := p.Log(); {
		case err != nil:
			one.Offline = err
		case log == nil:
			continue
		default:
			one.Log = &log.Reader
		}
		if s.node().ReadOnly {
			one.RetentionNote = "That applies to a broker that runs on this directory. This one is read-only and " +
				"deletes nothing."
		}
		out = append(out, one)
	}
	slices.SortFunc(out, func(a, b web.Partition) int { return int(a.ID - b.ID) })
	return out
}

func (s *pageSource) Positions(ctx context.Context, topic string) (out []web.Position, err error) {
	answer := make(chan coordinator.Census, 1)
	s.node().Groups.Census(func(c coordinator.Census) { answer <- c })
	var census coordinator.Census
	select {
	case census = <-answer:
	case <-ctx.Done():
		return nil, errors.New("the group coordinator is busy")
	}
	for _, g := range census.Groups {
		for _, at := range g.Positions {
			if at.Topic == topic {
				out = append(out, web.Position{Group: g.ID, Partition: at.Partition, Offset: at.Offset})
			}
		}
	}
	if census.Loading > 0 {
		err = fmt.Errorf("%d partitions of the group coordinator are still loading", census.Loading)
	} else if s.node().GroupsElsewhere {
		err = errors.New("a broker in a cluster knows only the groups that it coordinates")
	}
	return out, err
}

func (s *pageSource) Transaction(ctx context.Context, at web.Partition) (oldest *web.Transaction) {
	p, err := s.node().Replicas.Partition(at.Topic, at.ID)
	if err != nil {
		return nil
	}
	log, err := p.Log()
	if err != nil || log == nil || log.LastStableOffset(at.HighWatermark) == at.HighWatermark {
		return nil
	}
	for _, e := range log.ActiveProducers() {
		if first := e.CurrentTxnFirstOffset; first >= 0 && (oldest == nil || first < oldest.FirstOffset) {
			oldest = &web.Transaction{ProducerID: e.ProducerID, FirstOffset: first}
		}
	}
	if oldest != nil {
		oldest.ID = s.transactionalID(ctx, oldest.ProducerID)
	}
	return oldest
}

func (s *pageSource) transactionalID(ctx context.Context, producerID int64) string {
	if stored := s.node().StoredTransactionalIDs; stored != nil {
		return stored()[producerID]
	}
	answer := make(chan []txn.Listed, 1)
	s.node().Transactions.List(txn.Filter{ProducerIDs: []int64{producerID}, MinDurationMs: -1},
		func(found []txn.Listed, _ error) { answer <- found })
	select {
	case found := <-answer:
		if len(found) > 0 {
			return found[0].ID
		}
	case <-ctx.Done():
	}
	return ""
}
