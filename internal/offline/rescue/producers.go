package rescue

import (
	"slices"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
	"tidemark/vfs"
)

// A broker treats a batch as a duplicate, and acknowledges it without storing it, if the log has one with the same
// producer id, epoch and sequence numbers. So a broker that starts on a tool's output must never assign an id and epoch
// that already appear in a log.

// laterProducers holds the producer ids and epochs that were assigned after the target time of [AsOf].
type laterProducers struct {
	firstID, endID int64           // the ids [firstID, endID) were allocated later
	firstEpoch     map[int64]int16 // first later epoch of each transactional producer
}

func (l laterProducers) any() bool { return l.firstID < l.endID || len(l.firstEpoch) > 0 }

func (l laterProducers) wrote(h record.Header) bool {
	first, known := l.firstEpoch[h.ProducerID]
	return l.firstID <= h.ProducerID && h.ProducerID < l.endID || known && h.ProducerEpoch >= first
}

// findLaterProducers fills r.later.
func (r *asOfRun) findLaterProducers() error {
	if r.pastMetadata != nil {
		r.later.firstID, r.later.endID = max(r.pastMetadata.Image.NextProducerID(), 0), r.node.stored.Image.NextProducerID()
	}
	r.later.firstEpoch = map[int64]int16{}
	past := map[int64]txn.Value{}
	return r.eachTransactionState(r.node.partitionDirs, func(timeMs int64, v txn.Value) {
		before, known := past[v.ID]
		switch {
		case timeMs <= r.TimeMs:
			past[v.ID] = v
			delete(r.later.firstEpoch, v.ID)
		case known && before.State == txn.Empty: // that epoch had not written yet
			r.later.firstEpoch[v.ID] = before.Epoch
		case known && v.Epoch > before.Epoch:
			r.later.firstEpoch[v.ID] = before.Epoch + 1
		case !known && v.State == txn.Empty && v.Epoch == 0 && !r.CurrentTopics:
			// This is the initial state of a producer id, so the id is new. Any other first state proves nothing, because
			// compaction may have removed earlier records.
			r.later.firstEpoch[v.ID] = 0
		}
	})
}

func (p *planRunner) eachTransactionState(partitionDirs []*partitionDir, visit func(timeMs int64, v txn.Value)) error {
	for _, f := range liveDirs(partitionDirs, kafka.TransactionsTopic) {
		err := p.eachRecord(f, func(_ record.Header, r *record.Record) {
			if v, err := txn.DecodeValue(r.Value); err == nil {
				visit(r.Timestamp, v)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// maxReservedID limits the reserved producer ids, so that a huge id invented by a client cannot exhaust them.
const maxReservedID = 1 << 62

// reserveProducerIDs returns the record, if one is needed, that makes a controller with the given image skip the ids
// below next and those that appear in the partitions. Logs can contain more ids than the metadata if they are newer
// than it is, or come from another cluster.
func (p *planRunner) reserveProducerIDs(image *metadata.Image, next int64, partitionDirs []*partitionDir,
) ([]metadata.Record, error) {
	note := func(id int64) {
		if next <= id && 0 <= id && id < maxReservedID {
			next = id - id%controller.ProducerIDBlockLen + controller.ProducerIDBlockLen
		}
	}
	for _, f := range partitionDirs {
		if err := p.readLog(f, func(l *storedLog) error { return l.eachProducer(note) }); err != nil {
			return nil, err
		}
	}
	err := p.eachTransactionState(partitionDirs, func(_ int64, v txn.Value) { note(max(v.ID, v.NextProducerID)) })
	if err != nil || next <= max(image.NextProducerID(), 0) {
		return nil, err
	}
	return []metadata.Record{{Body: &metadata.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: next}}}, nil
}

// eachProducer calls visit for the producer ids that a broker would load from the newest intact snapshot and the
// batches after it.
func (l *storedLog) eachProducer(visit func(id int64)) error {
	entries, err := l.fs.ReadDir(l.Dir())
	if err != nil {
		return err
	}
	from := int64(0)
	for _, e := range slices.Backward(entries) {
		offset, suffix, _ := layout.ParseFile(e.Name())
		if suffix != layout.Snapshot || offset > l.EndOffset() {
			continue
		}
		data, err := vfs.ReadFile(l.fs, segmentFile{dir: l.Dir(), base: offset}.path(suffix))
		if err != nil {
			return err
		}
		if producers, err := producerstate.DecodeSnapshot(data); err == nil {
			for _, producer := range producers {
				visit(producer.ProducerID)
			}
			from = offset
			break
		}
	}
	if from == l.EndOffset() {
		return nil
	}
	return l.eachBatch(from, func(c *rawlog.Cursor) { visit(c.Header().ProducerID) })
}
