package rescue

import (
	"slices"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// offsetCommit is an offset commit record, or its tombstone, in __consumer_offsets.
type offsetCommit struct {
	key      stored.Key
	offset   *stored.Commit // nil for a tombstone
	position int64          // the record's own offset
	timeMs   int64
}

// decodeCommit returns false for records that are not offset commits or cannot be decoded.
func decodeCommit(h record.Header, r *record.Record) (offsetCommit, bool) {
	key, err := stored.DecodeKey(r.Key)
	if h.IsControl() || err != nil || !key.IsOffset() {
		return offsetCommit{}, false
	}
	key.Kind = stored.KindOffset
	c := offsetCommit{key: key, position: r.Offset, timeMs: r.Timestamp}
	if r.Value == nil {
		return c, true
	}
	offset, err := stored.DecodeCommit(r.Value)
	c.offset = &offset
	return c, err == nil
}

func (c offsetCommit) partition() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: c.key.Topic, Partition: c.key.Partition}
}

// topicID is zero for a tombstone, and if the broker did not store the id.
func (c offsetCommit) topicID() kafka.UUID {
	if c.offset == nil {
		return kafka.ZeroUUID
	}
	return c.offset.TopicID
}

// eachCommit calls visit for each offset commit in a partition of __consumer_offsets, in the order in which they took
// effect: a transactional commit is visited at its commit marker. The commits of open transactions are returned, by
// producer id. Unlike the group coordinator, it also reports offsets that were later overwritten or deleted.
func (p *planRunner) eachCommit(f *partitionDir, visit func(offsetCommit),
) (pending map[int64][]offsetCommit, err error) {
	pending = map[int64][]offsetCommit{}
	return pending, p.eachRecord(f, replayCommits(pending, visit))
}

// replayCommits returns the function that processes each record for [planRunner.eachCommit].
func replayCommits(pending map[int64][]offsetCommit, visit func(offsetCommit)) func(record.Header, *record.Record) {
	return func(h record.Header, r *record.Record) {
		switch c, ok := decodeCommit(h, r); {
		case h.IsControl():
			if kind, err := record.ParseControlKey(r.Key); err == nil && kind == record.ControlCommit {
				for _, c := range pending[h.ProducerID] {
					visit(c)
				}
			}
			delete(pending, h.ProducerID)
		case !ok:
		case h.IsTransactional():
			pending[h.ProducerID] = append(pending[h.ProducerID], c)
		default:
			visit(c)
		}
	}
}

// latestCommits holds the last record of each key.
type latestCommits map[stored.Key]offsetCommit

// put adds a commit. As in the coordinator, a transactional commit does not override one at a higher log offset.
func (l latestCommits) put(c offsetCommit) {
	if c.position >= l[c.key].position {
		l[c.key] = c
	}
}

// commitsPerBatch is large enough to need few flushes, and small enough for a batch to fit in a coordinator's load
// buffer.
const commitsPerBatch = 100

func (p *planRunner) appendCommits(log *commitlog.Log, commits []offsetCommit) error {
	for some := range slices.Chunk(commits, commitsPerBatch) {
		b := record.NewBuilder(nextBatch(log))
		for _, c := range some {
			var value []byte
			if c.offset != nil {
				value = c.offset.AppendTo(nil)
			}
			if err := b.Append(p.Clock().UnixMilli(), c.key.AppendTo(nil), value, nil); err != nil {
				return err
			}
		}
		if _, err := log.AppendAsFollower(b.Bytes()); err != nil {
			return err
		}
	}
	return nil
}
