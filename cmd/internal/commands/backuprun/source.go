package backuprun

import (
	"errors"

	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// The backup reads __consumer_offsets and __transaction_state in Kafka's format, and another broker or a managed
// service may not offer them. Without __consumer_offsets, the backup has no group's position.

// sourceLog is a partition of the cluster, in the leader epoch in which a pass has opened it.
type sourceLog struct {
	name   kafka.TopicPartition
	source *clusterlog.Partition
	// Transactions are tracked from this offset on. It is a high watermark from before the first sample.
	firstEnd int64

	// These fields belong to the sampler.
	highWatermark int64
	sampleErr     error
	failedAfter   int // the last sample before sampleErr, or -1
}

func newSourceLog(name kafka.TopicPartition, source *clusterlog.Partition) *sourceLog {
	return &sourceLog{name: name, source: source, firstEnd: source.Info().End, highWatermark: source.Info().End,
		sampleErr: clusterError(source.Err()), failedAfter: -1}
}

// throttleBytes is the most that is charged to the rate limit at once.
const throttleBytes = 256 << 10

// read passes the batches of the offsets [from, to) to emit, whose error it returns unchanged.
func (p *pass) read(l *sourceLog, from, to int64, emit func(batches []byte) error) error {
	if from >= to {
		return nil
	}
	q := scan.Query{Filter: filter.Offsets(from, to), Progress: func(int64) {}, Usage: new(scan.Usage)}
	err := l.source.UpTo(to).ReadAll(q, func(batches []byte) error {
		if len(batches) == 0 {
			return nil
		}
		p.fetched.Add(int64(len(batches)))
		err := emit(batches)
		for left := len(batches); left > 0 && err == nil; left -= throttleBytes {
			err = p.limiter.WaitN(p.ctx, min(left, throttleBytes))
		}
		return err
	})
	if errors.As(err, new(*clusterlog.ReadError)) {
		return clusterError(err)
	}
	return err
}

// coverage counts the records of consecutive batches, and notices offsets that have none.
type coverage struct {
	next    int64
	records int64
	hasGaps bool
}

// add calls visit, if it is not nil, for each of the batches. The reader has verified their checksums.
func (c *coverage) add(batches []byte, visit func(record.Header, []byte) error) error {
	for len(batches) > 0 {
		h, batch, rest, err := record.NextEntry(batches)
		if err != nil {
			return err
		}
		first, count := min(c.next, h.BaseOffset), int64(h.Count)
		if count < 0 { // the header of a compressed message of magic 0 or 1 has neither value
			first, count = c.next, 0
			for r, err := range batchlog.Records(batch, record.IterOptions{}) {
				if err != nil {
					return err
				}
				first, count = min(first, r.Offset), count+1
			}
		}
		c.hasGaps = c.hasGaps || count < h.NextOffset()-first
		c.next = h.NextOffset()
		c.records += count
		batches = rest
		if visit != nil {
			if err := visit(h, batch); err != nil {
				return err
			}
		}
	}
	return nil
}
