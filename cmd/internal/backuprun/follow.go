package backuprun

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"tidemark/internal/base/await"
)

const (
	followInterval = 10 * time.Millisecond
	// maxFollowed limits the open logs, and the memory for their fetches.
	maxFollowed = 256
)

// needsFollowing reports whether the records of a topic may be gone by the end of the sampling. Kafka Streams deletes
// those of its repartition topics as soon as it has processed them. For other topics, a single failure means little,
// because every new copy of a compacted log has one.
func (p *pass) needsFollowing(topic string) bool {
	return p.overtaken[topic] > 1 || p.number > 1 && strings.HasSuffix(topic, "-repartition")
}

// partitionsToFollow prefers the topics that have failed most often, so that idle ones do not use up the limit.
func (p *pass) partitionsToFollow() []*partition {
	wanted := slices.DeleteFunc(slices.Clone(p.partitions), func(part *partition) bool {
		return !p.needsFollowing(part.name.Topic)
	})
	slices.SortStableFunc(wanted, func(a, b *partition) int {
		return p.overtaken[b.name.Topic] - p.overtaken[a.name.Topic]
	})
	return wanted[:min(len(wanted), maxFollowed)]
}

// follow copies those partitions continuously. It returns when they have caught up. Stopping includes a last update.
func (p *pass) follow() (stop func()) {
	ctx, cancel := context.WithCancel(p.ctx)
	var caughtUp, running sync.WaitGroup
	for _, part := range p.partitionsToFollow() {
		caughtUp.Add(1)
		running.Go(func() {
			defer part.close()
			part.prepare()
			part.catchUp() // this may take long, and leave a new backlog
			part.catchUp()
			caughtUp.Done()
			for more := true; more && part.err == nil; {
				more = await.Sleep(ctx, followInterval)
				part.catchUp()
			}
		})
	}
	caughtUp.Wait()
	return func() {
		cancel()
		running.Wait()
	}
}

// catchUp leaves a failed lookup to the sampler, which makes the same request.
func (p *partition) catchUp() {
	if p.err != nil {
		return
	}
	if end, err := p.source.HighWatermark(); err == nil {
		p.copyUpTo(end, func(int64) {})
	}
}
