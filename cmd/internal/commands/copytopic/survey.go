package copytopic

import (
	"errors"
	"hash/maphash"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/targetconfig"
	"tidemark/record"
)

// maxSurveyedKeys limits the memory of a survey. A partition with more keys counts as one that repeats some.
const maxSurveyedKeys = 1 << 20

// survey describes the batches of one partition as they would be sent to the target. It stops as soon as it has what
// the plan of the target's configs needs.
type survey struct {
	needs   targetconfig.Needs
	records targetconfig.Records
	keys    map[uint64]bool // hashes
}

var keySeed = maphash.MakeSeed()

func (s *survey) needsKeys() bool { return s.needs.Keys && !s.records.Compactable }

func (s *survey) needsRecords() bool {
	return s.needs.Timestamps || s.needs.First && !s.records.HasTimestamps() || s.needsKeys() ||
		s.needs.Tombstones && !s.records.Tombstones
}

func (s *survey) done() bool { return !s.needsRecords() && s.records.PartitionBytes > s.needs.Bytes }

// read passes the source through a batcher, which decides what is written and how large it is.
func (s *survey) read(log scan.Source, q scan.Query, b *batcher) error {
	b.emit = s.add
	err := eachBatch(log, q, b.add)
	if !errors.Is(err, scan.ErrStop) {
		err = errors.Join(err, b.flush())
	}
	if errors.Is(err, scan.ErrStop) {
		return nil
	}
	return err
}

func (s *survey) add(b batch) error {
	s.records.PartitionBytes += int64(len(b.data))
	if s.needsRecords() {
		if err := eachRecord(b.data, s.addRecord); err != nil {
			return err
		}
	}
	if s.done() {
		return scan.ErrStop
	}
	return nil
}

func (s *survey) addRecord(r *record.Record) error {
	s.records.AddTimestamp(r.Timestamp)
	s.records.Tombstones = s.records.Tombstones || r.Value == nil
	if s.needsKeys() && r.Key != nil {
		hash := maphash.Bytes(keySeed, r.Key)
		s.records.Compactable = s.keys[hash] || len(s.keys) == maxSurveyedKeys
		s.keys[hash] = true
	}
	return nil
}
