package txnrecovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka"
)

// askSync returns the partitions that could not be synced.
const askSync noderpc.Kind[[]kafka.TopicPartition, []kafka.TopicPartition] = "txn-sync"

const (
	syncTimeout   = 5 * time.Second
	parallelSyncs = 32
)

type syncReply = noderpc.Reply[[]kafka.TopicPartition]

// Syncer implements coordinator.Syncer. The transactions that arrive while a broker syncs share its next sync.
type Syncer struct {
	node    Node
	brokers sync.Map // from a broker id to its batcher
}

// NewSyncer returns a broker's Syncer.
func NewSyncer(n Node) *Syncer { return &Syncer{node: n} }

// Syncs reports whether a topic syncs each append by itself.
func (s *Syncer) Syncs(topic string) bool { return s.node.Syncs(topic) }

// Sync syncs partitions on their in-sync replicas. It skips deleted partitions, and brokers that lack the request.
func (s *Syncer) Sync(partitions []kafka.TopicPartition, done func(error)) {
	image, byBroker := s.node.Image(), map[int32][]kafka.TopicPartition{}
	for _, tp := range partitions {
		topic := image.Topic(tp.Topic)
		if topic == nil || topic.Partition(tp.Partition) == nil {
			continue
		}
		p := topic.Partition(tp.Partition)
		if p.Leader < 0 {
			done(fmt.Errorf("%s has no leader", tp))
			return
		}
		for _, id := range p.ISR {
			byBroker[id] = append(byBroker[id], tp)
		}
	}
	results := make(chan error, len(byBroker))
	for id, own := range byBroker {
		s.batcherOf(id).add(own, func(r syncReply) { results <- syncResult(id, own, r) })
	}
	go func() {
		var err error
		for range byBroker {
			err = errors.Join(err, <-results)
		}
		done(err)
	}()
}

func syncResult(broker int32, partitions []kafka.TopicPartition, r syncReply) error {
	// A release without node RPCs closes the connection. Waiting for it would block transactions during an upgrade.
	if r.Err != nil && !unsupported(r.Err) && !noderpc.MayBeOlderRelease(r.Err) {
		return fmt.Errorf("broker %d: %w", broker, r.Err)
	}
	for _, tp := range r.Response {
		if slices.Contains(partitions, tp) {
			return fmt.Errorf("%s is offline on broker %d", tp, broker)
		}
	}
	return nil
}

func (s *Syncer) batcherOf(broker int32) *batcher[kafka.TopicPartition, syncReply] {
	b, _ := s.brokers.LoadOrStore(broker, &batcher[kafka.TopicPartition, syncReply]{
		run: func(partitions []kafka.TopicPartition) (r syncReply) {
			ctx, cancel := context.WithTimeout(s.node.Lifetime, syncTimeout)
			defer cancel()
			r.Response, r.Err = askSync.Call(ctx, s.node.Mux, broker, partitions)
			if noderpc.MayBeOlderRelease(r.Err) { // a broker that has just stopped fails differently the second time
				r.Response, r.Err = askSync.Call(ctx, s.node.Mux, broker, partitions)
			}
			return r
		}})
	return b.(*batcher[kafka.TopicPartition, syncReply])
}

func (s *Syncer) serve(_ context.Context, partitions []kafka.TopicPartition) (failed []kafka.TopicPartition, _ error) {
	var group errgroup.Group
	group.SetLimit(parallelSyncs)
	seen, errs := map[kafka.TopicPartition]bool{}, make([]error, len(partitions))
	for i, tp := range partitions {
		if !seen[tp] {
			seen[tp] = true
			group.Go(func() error {
				errs[i] = s.flush(tp)
				return nil
			})
		}
	}
	_ = group.Wait()
	for i, err := range errs {
		if err != nil { // the log directory reports the cause
			failed = append(failed, partitions[i])
		}
	}
	return failed, nil
}

func (s *Syncer) flush(tp kafka.TopicPartition) error {
	p, err := s.node.Replicas().Partition(tp.Topic, tp.Partition)
	if err != nil {
		return err
	}
	log, err := p.Log()
	if err != nil || log == nil || log.RecoveryPoint() >= log.EndOffset() {
		return err
	}
	return log.Flush()
}
