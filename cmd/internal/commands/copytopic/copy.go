package copytopic

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/base/parallel"
	"tidemark/internal/offline/scan"
)

const (
	// bufferBytes is shared by the windows of all partitions that are being copied.
	bufferBytes = 32 << 20
	// A window ends at either of these limits.
	maxWindowBytes, maxWindowBatches = 8 << 20, 1024
	// Within these limits, as many partitions are copied at once as their largest batches fit into bufferBytes.
	minParallel, maxParallel = 4, 64
)

// writer copies partitions to a topic, several at once. Of each, it collects a window of batches, sends them back to
// back, and continues when the target has confirmed all. So nothing is written after a record that failed.
type writer struct {
	env        *cli.Env
	target     *topic
	partitions []*partition
	maxBytes   int   // of a batch in the target
	segmentMs  int64 // see batcher
	// newProducer is called for a partition that has none.
	newProducer func() (producer, error)
	// beforeWrite receives a checkpoint with the batches that are about to be sent. afterWrite is called when the target
	// has a window. An error of either stops the copy.
	beforeWrite func(ctx context.Context, id int32, c checkpoint) error
	afterWrite  func(*partition) error
	// sharesProducer means that other runs may write the same records with the same sequence numbers.
	sharesProducer bool

	pipelines  pipelines
	workers    int
	unfinished atomic.Int64 // the number of partitions whose copy has not ended
	stopping   atomic.Bool  // a partition has failed
}

// partition is the state of the copy of one partition.
type partition struct {
	checkpoint
	id      int32
	log     scan.Source
	first   int64       // the offset in the source at which the first run began, or else the log start offset
	end     int64       // end offset in the source, exclusive
	skipped offsetRange // offsets skipped by --start-offsets
	starts  producerOffsets
	// ahead is the number of records from Next on that the target has already. Records includes them.
	ahead int64

	pipeline  *pipeline // on which the leader has last shown that it knows the producer, or nil
	checkedAt time.Time // when the target last confirmed TargetOffset; zero after a failure
	expired   bool      // the leader has rejected the producer as unknown, as Kafka did before 2.5
	// acknowledged is the highest source offset up to which a response has accepted batches, confirmed or not.
	acknowledged int64
	exclusive    bool // a record of another client stops the copy

	unconfirmed bool  // the remaining offsets may be an offset gap
	sizeErr     error // why the size of the log did not confirm that gap
}

func (p *partition) remaining() offsetRange { return offsetRange{p.Next, p.end} }

// errStopped ends a partition because another one has failed.
var errStopped = errors.New("stopped")

// copyAll calls copyOne for each partition, and returns the lowest that has failed. After a failure, the others stop
// before their next window.
func (w *writer) copyAll(largestBatch int, copyOne func(*partition) error) (failed *partition, err error) {
	defer w.pipelines.close()
	w.stopping.Store(false)
	w.unfinished.Store(int64(len(w.partitions)))
	w.workers = min(max(bufferBytes/max(largestBatch, 1), minParallel), maxParallel)
	failures := make([]error, len(w.partitions))
	_ = parallel.For(w.workers, len(w.partitions), func(i int) error { // its error would lack the partition
		defer w.unfinished.Add(-1)
		failures[i] = copyOne(w.partitions[i])
		if failures[i] != nil {
			w.stopping.Store(true)
		}
		if w.stopping.Load() {
			return errStopped
		}
		return nil
	})
	for i, err := range failures {
		if err != nil && !errors.Is(err, errStopped) {
			return w.partitions[i], err
		}
	}
	return nil, nil
}

// windowBytes grows as the last partitions finish.
func (w *writer) windowBytes() int64 {
	return min(bufferBytes/min(w.unfinished.Load(), int64(w.workers)), maxWindowBytes)
}

// copyPartition copies the records in [p.Next, min(end, p.end)). Compaction during the copy can raise p.end.
func (w *writer) copyPartition(ctx context.Context, p *partition, end int64) error {
	q := queryFor(offsetRange{p.Next, end})
	q.To = min(end, p.end)
	q.Committed = !p.Uncommitted
	if q.From >= q.To {
		return nil
	}
	if p.Records > 0 && p.ahead == 0 {
		w.env.Advise("%s-%d: resuming at source offset %d", w.target.name, p.id, p.Next)
	}
	if p.Producer == nil {
		created, err := w.newProducer()
		if err != nil {
			return err
		}
		p.Producer = &created
	}
	win := &window{writer: w, partition: p}
	b := &batcher{offsets: offsetRange{p.Next, end}, starts: p.starts, maxBytes: w.maxBytes, sizes: pipelinedSizes,
		segmentMs: w.segmentMs, emit: func(b batch) error { return win.add(ctx, b) }}
	if !p.Producer.idempotent() {
		b.sizes = serialSizes
	}
	err := eachBatch(p.log, q, b.add)
	p.end = p.log.Info().ReadableEnd(!p.Uncommitted)
	if win.err == nil { // the records before one that cannot be read are still written
		err = cmp.Or(b.flush(), win.flush(ctx), err)
	}
	if err == nil {
		p.Next = max(p.Next, min(end, p.end))
		p.Sent = nil // compaction may have removed those records from the source
	}
	failed, ok := errors.AsType[*fetchError](err)
	if ok && failed.topic != w.target && errors.Is(failed, clusterlog.ErrPossibleGap) {
		p.Next = max(p.Next, failed.offset)
		p.unconfirmed = true
		p.sizeErr = failed.sizeErr
		return nil
	}
	return err
}
