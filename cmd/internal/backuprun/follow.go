package backuprun

import (
	"context"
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

// follow copies such topics continuously. It returns when they have caught up. Stopping them includes a last update.
func (p *pass) follow() (stop func()) {
	ctx, cancel := context.WithCancel(p.ctx)
	var caughtUp, running sync.WaitGroup
	followed := 0
	for _, part := range p.partitions {
		if !p.needsFollowing(part.name.Topic) || followed == maxFollowed {
			continue
		}
		followed++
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
