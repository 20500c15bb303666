package backuprun

import (
	"fmt"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/record"
)

// This file decides whether the copy of a partition can be continued.

// The copy of a compacted log is renewed once it exceeds both minRenewedBytes and maxGrowth times the size of the log.
const minRenewedBytes, maxGrowth = 256 << 10, 3

func (p *partition) continues(s backup.State) (bool, error) {
	fromEarlierRun := s.InPoint || s.Created.Before(p.pass.began)
	switch {
	case !s.Exists, s.TopicID != p.topic.ID, fromEarlierRun && MatchesAny(p.pass.CopyAgain, p.name.Topic):
		return false, nil
	case p.start < s.First: // deleted records have returned
		return false, nil
	case p.start >= s.Next && p.start > s.First: // all its records were deleted, and should expire in the backup too
		return false, nil
	case p.topic.compacted && s.InPoint && s.Next > s.First && (s.Created.Before(p.pass.keptSince()) || p.isOversized()):
		return false, nil // so should the records that compaction has removed
	case p.topic.compacted && !s.InPoint && !p.isRecent(s) && fromEarlierRun:
		return false, nil // an earlier run may have been killed before isUnchanged
	}
	return p.hasSameHistory(s)
}

func (p *partition) isOversized() bool {
	size := p.pass.sizes[p.name]
	return size > 0 && p.pass.previous[p.name].Bytes > max(minRenewedBytes, maxGrowth*size)
}

// hasSameHistory fetches the last batch of the copy, even if the log has not grown. Offsets and leader epochs prove
// nothing, because a cluster that has returned to older files uses both again.
func (p *partition) hasSameHistory(s backup.State) (_ bool, err error) {
	result := batchDiffers
	if s.Next <= p.source.Info().End {
		if result, err = p.compare(batchID{s.BatchEnd, s.Epoch, s.LastCRC}); err != nil {
			return false, err
		}
	}
	if result == batchDiffers {
		p.pass.note("%v is copied again, because the cluster no longer has the end of its copy", p.name)
	}
	if result == batchMatches && s.InPoint && !p.pass.previous[p.name].Topic.HistoryChecked {
		return p.matchesEarlierPoints()
	}
	return result == batchMatches, nil
}

// batchID identifies a batch by the offset after it, its leader epoch and its checksum.
type batchID struct {
	end   int64
	epoch int32
	crc   uint32
}

type comparison int

const (
	batchMatches comparison = iota // or is below the log start offset
	batchDiffers
	batchCompacted // it differs in a way that compaction can explain
)

func (p *partition) compare(copied batchID) (comparison, error) {
	if copied.end <= p.start {
		return batchMatches, nil
	}
	var h record.Header
	err := p.pass.read(p.sourceLog, copied.end-1, copied.end, func(batches []byte) (err error) {
		h, err = record.ParseHeader(batches)
		return err
	})
	missing, oldFormat := h.SizeBytes == 0, copied.epoch < 0
	switch {
	case !missing && copied == batchID{h.NextOffset(), h.LeaderEpoch, h.CRC}:
		return batchMatches, err
	case p.topic.compacted && (missing || oldFormat || h.HasDeleteHorizon() || h.Count <= h.LastOffsetDelta()):
		return batchCompacted, err
	}
	return batchDiffers, err
}

// earlierBatches holds the last batch that each run of Tidemark 0.5.0 added to a copy, oldest first. That release
// trusted the leader epochs, so it may have appended another history after any of them.
type earlierBatches struct {
	unchecked []batchID
	points    []int // parallel to unchecked
	differs   bool  // the cluster does not have the first unchecked batch
}

func (r *run) findEarlierBatches() error {
	r.earlier = map[kafka.TopicPartition]*earlierBatches{}
	for name, l := range r.previous {
		if !l.Topic.HistoryChecked {
			r.earlier[name] = new(earlierBatches)
		}
	}
	if len(r.earlier) == 0 {
		return nil
	}
	numbers, err := r.Dir.Points()
	for _, n := range numbers {
		point, err := r.Dir.Read(n)
		if err != nil {
			continue // expiry and verify report it
		}
		for _, t := range point.Topics {
			for i, part := range t.Partitions {
				name := kafka.TopicPartition{Topic: t.Name, Partition: int32(i)}
				if e := r.earlier[name]; e != nil {
					e.add(n, part.Files, r.previous[name].Files)
				}
			}
		}
	}
	return err
}

func (e *earlierBatches) add(point int, then, now backup.Files) {
	id, n := batchID{then.BatchEnd, then.LastEpoch, then.LastCRC}, len(e.unchecked)
	if then.CreatedMs == now.CreatedMs && (n == 0 || e.unchecked[n-1] != id) {
		e.unchecked, e.points = append(e.unchecked, id), append(e.points, point)
	}
}

func (p *partition) matchesEarlierPoints() (bool, error) {
	for e := p.pass.earlier[p.name]; len(e.unchecked) > 0; e.unchecked, e.points = e.unchecked[1:], e.points[1:] {
		if result, err := p.compare(e.unchecked[0]); err != nil || result == batchDiffers {
			e.differs = err == nil
			return false, err
		}
	}
	return true, nil
}

// mixedHistories describes the earlier points that matchesEarlierPoints has found to be wrong.
func (r *run) mixedHistories() (damage []string) {
	for name, e := range r.earlier {
		if e.differs {
			damage = append(damage, fmt.Sprintf("%v is copied again, because the cluster has replaced records of restore "+
				"point %d; the points between that one and this run may mix old and new records", name, e.points[0]))
		}
	}
	slices.Sort(damage)
	return damage
}
