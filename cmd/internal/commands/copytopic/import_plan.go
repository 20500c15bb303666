package copytopic

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// Plan finds in the target where each partition continues, and changes nothing. It reports whether the target has
// records of other clients, unless they follow all those of the source.
func (m *Import) Plan(ctx context.Context, sources []ImportSource) (bool, error) {
	m.sources = sources
	state := m.store.state()
	m.shared = m.deriveProducer()
	if state.Shared != nil {
		m.shared = *state.Shared
	}
	m.partitions = nil
	for i, source := range sources {
		info := source.Info()
		p := &partition{id: int32(i), log: source, end: info.Stable, checkpoint: m.savedCheckpoint(int32(i))}
		p.Start, p.Next = info.Start, info.Start
		m.partitions = append(m.partitions, p)
	}
	var mixed atomic.Bool
	mixed.Store(state.State == nil && m.target.hasRecords())
	err := m.eachInTarget(ctx, func(reader *topicReader, p *partition) error {
		others, err := m.locate(reader, p)
		p.ahead = p.Records
		p.Sent = nil
		if state.Shared == nil { // otherwise the leader may still be replicating the records of an earlier run
			p.checkedAt = time.Now()
		}
		if p.Leading < p.Records || (others || !p.contiguous()) && !m.isComplete(p) {
			mixed.Store(true)
		}
		return err
	})
	return mixed.Load(), err
}

// deriveProducer returns the same producer for runs that start at the same time. Allocated ids would differ, and a
// checkpoint cannot be replaced conditionally. Brokers accept any id, and allocate theirs upwards from 0.
func (m *Import) deriveProducer() producer {
	hash := sha256.New()
	fmt.Fprintln(hash, m.target.name, m.target.id)
	for _, s := range m.sources {
		fmt.Fprintln(hash, s.Info().TopicID, s.Info().Start, s.Records)
	}
	for i, r := range m.target.offsets { // a broker may remember the producer after its records are deleted
		if r.start > 0 {
			fmt.Fprintln(hash, i, r.start)
		}
	}
	return producer{ID: lowestDerivedID + int64(binary.BigEndian.Uint64(hash.Sum(nil))%lowestDerivedID)}
}

// savedCheckpoint returns the checkpoint from which the search in the target starts.
func (m *Import) savedCheckpoint(id int32) checkpoint {
	c, _ := m.store.checkpoint(id)
	if c.Producer == nil {
		c.Producer = new(m.shared)
	}
	return c
}

func (m *Import) isComplete(p *partition) bool { return p.Records >= m.sources[p.id].Records }

// locate moves a partition to the last of its records in the target, and reports whether other clients have written
// after its checkpoint. It does not search among their records, unless its own have no producer id.
//
// It first guesses that every offset from TargetStart on holds a record of the source, and tests that guess against the
// target. If the test fails, the partition continues from its checkpoint, or from the start if the target has lost
// records of the checkpoint.
func (m *Import) locate(reader *topicReader, p *partition) (others bool, err error) {
	existing := m.target.offsets[p.id]
	_, saved := m.store.checkpoint(p.id)
	switch {
	case !saved && m.store.state().Shared == nil:
		m.locateFirstRun(reader, p)
		return false, nil
	case existing.end < p.TargetStart || existing.empty() && existing.end > p.TargetOffset && !m.isComplete(p):
		// No record is left that could show the progress, and none can be duplicated.
		p.checkpoint = checkpoint{Start: p.Start, Next: p.Start, Producer: p.Producer.restarted(),
			TargetStart: existing.end, TargetOffset: existing.end}
		return false, nil
	}
	guess := p.checkpoint
	if p.contiguous() && (p.Producer.idempotent() || existing.end < p.TargetOffset) {
		records := min(existing.end-p.TargetStart, m.sources[p.id].Records)
		guess.advance(records-p.Records, p.TargetStart+records)
		guess.Sent = nil
	}
	switch holds, err := reader.holds(p.id, guess, existing, guess.Records <= p.Records); {
	case err != nil:
		return false, err
	case holds:
		p.checkpoint = guess
	case !p.Producer.idempotent():
		return false, fmt.Errorf("%w: pass --as to restore to another name", errLost)
	case guess.Records <= p.Records: // the checkpoint itself is no longer true
		p.advance(-p.Records, p.TargetStart)
	}
	if m.isComplete(p) || p.Producer.idempotent() {
		return existing.end > p.TargetOffset, nil
	}
	return reader.findWritten(p, existing)
}

// locateFirstRun starts at the end of the target. That may already have the records, from a run whose checkpoints are
// elsewhere or have expired.
func (m *Import) locateFirstRun(reader *topicReader, p *partition) {
	existing := m.target.offsets[p.id]
	p.TargetStart, p.TargetOffset = existing.start, existing.start
	if !existing.empty() {
		guess := p.checkpoint
		records := min(existing.end-existing.start, m.sources[p.id].Records)
		guess.advance(records, existing.start+records)
		if holds, _ := reader.holds(p.id, guess, existing, false); holds { // this only selects the advice
			p.checkpoint = guess
		}
	}
	if p.Records == 0 {
		p.TargetOffset = existing.end
	}
}

// Complete reports whether the target has, or once had, all records.
func (m *Import) Complete() bool {
	return !slices.ContainsFunc(m.partitions, func(p *partition) bool { return !m.isComplete(p) })
}

// Copied returns the number of records that all runs have written, and at least how many of them have been deleted.
func (m *Import) Copied() (records, deleted int64) {
	for _, p := range m.partitions {
		records += p.Records
		if p.Records > 0 {
			deleted += min(max(m.target.offsets[p.id].start-p.TargetStart, 0), p.Leading)
		}
	}
	return records, deleted
}

// Offsets returns the log start offset and the end offset of a partition in the target.
func (m *Import) Offsets(partition int32) (start, end int64) {
	if int(partition) >= len(m.target.offsets) {
		return 0, 0
	}
	return m.target.offsets[partition].start, m.target.offsets[partition].end
}

// OffsetAfter returns the target offset for a consumer that has read the first n records of a source. It is never past
// a record of another client. Before Copy has finished, it assumes that no more of those are written.
func (m *Import) OffsetAfter(partition int32, n int64) int64 {
	p := m.partitions[partition]
	start, _ := m.Offsets(partition)
	if m.otherRecords(p) > 0 {
		n = min(n, p.Leading)
	}
	return max(p.TargetStart+n, start)
}

// otherRecords returns the number of offsets that other clients have used before the last record of the source.
func (m *Import) otherRecords(p *partition) int64 {
	end := p.TargetOffset
	if !m.isComplete(p) {
		_, end = m.Offsets(p.id)
	}
	return end - p.TargetStart - p.Records
}

// RecordsBefore returns how many records of the source, and of other clients, precede a target offset once the copy
// has finished. If other clients have written at several times, it counts their records as if they were consecutive.
func (m *Import) RecordsBefore(partition int32, offset int64) (own, others int64) {
	p := m.partitions[partition]
	all := max(offset-p.TargetStart, 0)
	own = min(all, max(p.Leading, all-m.otherRecords(p)), m.sources[partition].Records)
	return own, all - own
}
