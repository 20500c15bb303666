package logdir

import (
	"errors"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// SaveStartOffsets makes the log start offsets durable, with one checkpoint for each directory in which one has risen.
// commitlog.Log.DurableStartOffset shows the result for each log.
func (m *Manager) SaveStartOffsets() {
	m.eachOnline(func(d *directory) error {
		for _, log := range m.onlineLogs(d) {
			if log.DurableStartOffset() < log.StartOffset() && !m.isClosed() {
				return m.checkpointStartOffsets(d)
			}
		}
		return nil
	})
}

// checkpointStartOffsets writes the log start offset checkpoint. On a full disk it falls back to marker files
// (startmarkers.go), but still returns the error.
func (m *Manager) checkpointStartOffsets(d *directory) error {
	flushErr := m.flushStarts(d)
	if flushErr != nil && !commitlog.IsFull(flushErr) {
		return flushErr
	}
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	risen := m.risenStarts(d) // read first, so that the entries written below are at least as high
	entries, file := m.startOffsets(d), &d.saved.startOffsets
	err := file.write(entries)
	if err != nil && !vfs.IsFull(err) {
		return err
	}
	for _, r := range risen {
		if _, needsEntry := entries[r.tp]; err != nil && needsEntry {
			if err := file.markers.write(d.fs, r.log.Dir(), r.offset); commitlog.IsFull(err) || isNotExist(err) {
				continue // no inode is free, or the partition was just moved or deleted
			} else if err != nil {
				return err
			}
		}
		r.log.StartCheckpointed(r.offset)
	}
	return errors.Join(flushErr, err)
}

func (m *Manager) flushStarts(d *directory) error {
	var group errgroup.Group
	group.SetLimit(diskWorkers)
	for _, e := range m.entriesIn(d) {
		if e.log.StartNeedsFlush() {
			group.Go(e.log.FlushStart)
		} else if _, listed := e.log.FlushedStart(); listed && m.opts.Replicated && e.log.EpochsPending() {
			group.Go(e.log.FlushEpochs) // they must confirm the entry, but a full disk may have delayed them
		}
	}
	return group.Wait()
}

// risenStart is an advanced log start offset for which the log is flushed, but the checkpoint is not written yet.
type risenStart struct {
	tp     kafka.TopicPartition
	log    *commitlog.Log
	offset int64
}

func (m *Manager) risenStarts(d *directory) (risen []risenStart) {
	for tp, log := range m.checkpointedLogs(d) {
		offset, _ := log.FlushedStart() // an unconfirmed offset is above the log start offset, and must get no marker
		if offset = min(offset, log.StartOffset()); offset > log.DurableStartOffset() {
			risen = append(risen, risenStart{tp, log, offset})
		}
	}
	return risen
}

// startOffsets returns the log start offsets that cannot be derived from segment names. Unreachable partitions keep
// their old entries, because their deleted records would otherwise reappear.
func (m *Manager) startOffsets(d *directory) checkpoint.Offsets {
	starts := m.brokenLinkEntries(d, d.startOffsets)
	for tp, log := range m.checkpointedLogs(d) {
		if start, needsEntry := log.FlushedStart(); needsEntry {
			starts[tp] = start
		}
	}
	for tp, e := range m.inMemory() {
		if start := e.log.StartOffset(); e.dir == d && start > 0 {
			starts[tp] = start // the segments on the disk may begin earlier
		}
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	for tp, e := range m.abandoned {
		if e.dir == d {
			starts[tp] = e.log.StartOffset()
		}
	}
	return starts
}

// hasLostStartOffsets reports whether the checkpoint is not as a broker would have left it. A broker that crashed may
// not have written it yet.
func (d *directory) hasLostStartOffsets() bool {
	name := d.file(checkpoint.LogStartOffsetFile)
	info, err := d.fs.Stat(name)
	if err != nil {
		return d.clean.Found
	}
	_, err = checkpoint.ReadOffsets(d.fs, name)
	return err != nil || info.Size() < checkpoint.MinTextBytes
}
