package rescue

import (
	"cmp"
	"maps"
	"slices"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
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

// sorted returns the commits in the order of the log.
func (l latestCommits) sorted() []offsetCommit {
	return slices.SortedFunc(maps.Values(l), func(a, b offsetCommit) int { return cmp.Compare(a.position, b.position) })
}

// emptyGroups holds the classic groups without members, by name. The retention of their offsets does not begin with the
// commit, but when the last member left. That of any other group begins with the commit, or after the broker's startup.
type emptyGroups map[string]*stored.ClassicGroup

// visit replays a record of __consumer_offsets.
func (groups emptyGroups) visit(h record.Header, r *record.Record) {
	key, err := stored.DecodeKey(r.Key)
	if h.IsControl() || err != nil || key.IsOffset() || key.Kind != stored.KindClassic && r.Value == nil {
		return
	}
	delete(groups, key.Group)
	if key.Kind != stored.KindClassic || r.Value == nil {
		return
	}
	if g, err := stored.DecodeClassic(r.Value); err == nil && len(g.Members) == 0 && g.ProtocolType != "" {
		groups[key.Group] = g
	}
}

// commitsPerBatch is large enough to need few flushes, and small enough for a batch to fit in a coordinator's load
// buffer.
const commitsPerBatch = 100

// appendCommits writes commits and tombstones. The retention of the offsets begins again at nowMs, because they could
// otherwise expire before their consumers are back.
func (p *planRunner) appendCommits(log *commitlog.Log, commits []offsetCommit, empty emptyGroups, nowMs int64) error {
	var records []record.Record
	renewed := map[string]bool{}
	for _, c := range commits {
		if c.offset == nil {
			records = append(records, record.Record{Key: c.key.AppendTo(nil)})
			continue
		}
		offset := *c.offset
		offset.CommitMs, offset.ExpireMs = nowMs, stored.NoExpiry
		records = append(records, record.Record{Key: c.key.AppendTo(nil), Value: offset.AppendTo(nil)})
		if g := empty[c.key.Group]; g != nil && !renewed[c.key.Group] {
			renewed[c.key.Group] = true
			group := *g
			group.CurrentStateMs = nowMs
			records = append(records, record.Record{Key: stored.ClassicKey(c.key.Group), Value: group.AppendTo(nil)})
		}
	}
	for some := range slices.Chunk(records, commitsPerBatch) {
		b := record.NewBuilder(nextBatch(log))
		for _, r := range some {
			if err := b.Append(p.Clock().UnixMilli(), r.Key, r.Value, nil); err != nil {
				return err
			}
		}
		if _, err := log.AppendAsFollower(b.Bytes()); err != nil {
			return err
		}
	}
	return nil
}

// restoreCommits appends to a partition of __consumer_offsets, and then calls finish with its log.
func (p *planRunner) restoreCommits(f *partitionDir, configs map[string]string, commits []offsetCommit,
	finish func(*commitlog.Log)) error {
	empty := emptyGroups{}
	if err := p.eachRecord(f, empty.visit); err != nil {
		return err
	}
	return p.changeLog(f, configs, f.checkpointed(checkpoint.RecoveryPointFile), func(log *commitlog.Log) error {
		defer finish(log)
		return p.appendCommits(log, commits, empty, p.Clock().UnixMilli())
	})
}
