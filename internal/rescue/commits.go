package rescue

import (
	"tidemark/internal/group"
	"tidemark/record"
)

// commit is a record about a group's offset.
type commit struct {
	key      group.Key
	offset   *group.Offset // nil for a tombstone
	position int64         // the record's own offset
	timeMs   int64
}

// offsetKind is the kind of key that brokers write for an offset.
const offsetKind = 1

// eachCommit calls each for the offset records in a partition of __consumer_offsets, in the order in which they took
// effect. Those of a transaction come at its commit marker.
func (p *plan) eachCommit(f *folder, each func(commit)) error {
	pending := map[int64][]commit{} // by producer
	return p.eachRecord(f, func(h record.Header, r *record.Record) {
		if h.IsControl() {
			if kind, err := record.ParseControlKey(r.Key); err == nil && kind == record.ControlCommit {
				for _, c := range pending[h.ProducerID] {
					each(c)
				}
			}
			delete(pending, h.ProducerID)
			return
		}
		key, err := group.DecodeKey(r.Key)
		if err != nil || key.Topic == "" {
			return
		}
		key.Kind = offsetKind
		c := commit{key: key, position: r.Offset, timeMs: r.Timestamp}
		if offset, err := group.DecodeOffset(r.Value); err == nil {
			c.offset = &offset
		}
		if h.IsTransactional() {
			pending[h.ProducerID] = append(pending[h.ProducerID], c)
		} else {
			each(c)
		}
	})
}

// latestCommits holds the last record of each key.
type latestCommits map[group.Key]commit

// put adds a record. As in the coordinator, a transaction does not override a record that was written after its own.
func (l latestCommits) put(c commit) {
	if c.position >= l[c.key].position {
		l[c.key] = c
	}
}
