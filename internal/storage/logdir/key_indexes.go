package logdir

import (
	"context"
	"sync"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/jobs/keyindexer"
)

// A broker builds no index while the disk is almost full, and tries again every five minutes. Segments that it uploads
// meanwhile get none. For a listed topic, the broker builds the index again after compaction, truncation, repair or a
// move, and uploads it with its segment. log cut rebuilds the index without the removed keys. log as-of and log export
// do not copy it. Existing indexes stay in use after their topic has left the list, until their segments are deleted.

// keyIndexBackoff is the time before a failed build is tried again.
const keyIndexBackoff = 5 * time.Minute

// keyIndexBuilds queues the logs that may lack key indexes. One goroutine builds them, and exists only while there is
// work. It is not a task of the scheduler, because shutdown waits for those and a build can take long.
type keyIndexBuilds struct {
	indexer keyindexer.Indexer

	mu      locks.Mutex
	queue   []*commitlog.Log
	queued  map[*commitlog.Log]bool
	cancel  context.CancelFunc // nil unless the goroutine is running
	stopped bool
	running sync.WaitGroup

	retrying sync.Map // the logs for which a retry is scheduled
}

// KeyIndexer returns the indexer of all logs, for a caller that cannot wait for the background builds.
func (m *Manager) KeyIndexer() *keyindexer.Indexer { return &m.keyIndexes.indexer }

func (m *Manager) queueKeyIndexes(log *commitlog.Log) {
	b := &m.keyIndexes
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped || b.queued[log] {
		return
	}
	if b.cancel == nil {
		ctx, cancel := context.WithCancel(context.Background())
		b.cancel = cancel
		b.queued = map[*commitlog.Log]bool{}
		b.running.Go(func() { m.buildKeyIndexes(ctx) })
	}
	b.queue = append(b.queue, log)
	b.queued[log] = true
}

// next returns nil if the goroutine must end.
func (b *keyIndexBuilds) next() *commitlog.Log {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped || len(b.queue) == 0 {
		b.cancel()
		b.cancel = nil
		b.queue = nil
		b.queued = nil
		return nil
	}
	log := b.queue[0]
	b.queue = b.queue[1:]
	delete(b.queued, log)
	return log
}

func (b *keyIndexBuilds) stop() {
	b.mu.Lock()
	b.stopped = true
	if b.cancel != nil {
		b.cancel()
	}
	b.mu.Unlock()
	b.running.Wait()
}

func (m *Manager) buildKeyIndexes(ctx context.Context) {
	b := &m.keyIndexes
	last := m.opts.Clock()
	pace := func(bytes int64) {
		if rate := m.opts.Settings.KeyIndexBytesPerSecond; rate > 0 {
			await.Sleep(ctx, time.Duration(bytes*int64(time.Second)/rate)-max(m.opts.Clock().Sub(last), 0))
			last = m.opts.Clock()
		}
	}
	for log := b.next(); log != nil; log = b.next() {
		err := b.indexer.Build(ctx, log, pace)
		if err == nil || ctx.Err() != nil {
			continue
		}
		if _, scheduled := b.retrying.LoadOrStore(log, nil); !scheduled {
			m.opts.Logger.Warn("cannot build a key index; will retry", "dir", log.Dir(), "error", err)
			m.opts.Scheduler.After(keyIndexBackoff, func() {
				b.retrying.Delete(log)
				m.queueKeyIndexes(log)
			})
		}
	}
}

// KeyIndexesPending returns the number of inactive segments whose key index has yet to be built or checked.
func (m *Manager) KeyIndexesPending() (n int64) {
	for _, d := range m.allDirs() {
		for _, log := range m.onlineLogs(d) {
			n += int64(len(m.KeyIndexer().Pending(log)))
		}
	}
	return n
}
