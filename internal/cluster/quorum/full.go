package quorum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// unwritten holds the changes that wait for disk space. While disk is set, Options.FS keeps all changes in memory.
type unwritten struct {
	disk    *Options // the original options
	batches []record.Batch
	state   electionState
}

// keepInMemory redirects the writes of the metadata log to memory. Without that, a broker on a full disk could neither
// start nor delete a topic to free space.
func (q *Quorum) keepInMemory(cause error) {
	disk := q.o
	q.unwritten = unwritten{disk: &disk, state: q.unwritten.state}
	q.o.FS, q.o.Files, q.o.Pages, q.o.Clean = vfs.Overlay(disk.FS), nil, nil, false
	q.o.Logger.Error("the disk is full: the metadata log continues in memory and accepts only topic deletions "+
		"until space is freed", "dir", q.dir, "error", cause)
}

// hasLog reports whether a folder holds a metadata log. A new cluster must not start in memory.
func hasLog(fsys vfs.FS, dir string) bool {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return false
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Size() > 0 && strings.HasSuffix(e.Name(), layout.Log) {
			return true
		}
	}
	return false
}

// allowedWhenFull reports whether a command may run on a full disk. That holds for commands that every start or stop
// repeats, and for commands that free space.
func allowedWhenFull(cmd controller.Command) bool {
	switch cmd.(type) {
	case controller.RegisterBroker, controller.BrokerHeartbeat, controller.AssignReplicasToDirs,
		controller.DirectoriesOnline, controller.DeleteTopics:
		return true
	}
	return false
}

// switchToMemory reopens the log of a running quorum in memory. The caller holds the turn.
func (q *Quorum) switchToMemory(cause error) error {
	end := q.log.EndOffset()
	if err := q.log.Abandon(); err != nil {
		return err
	}
	q.keepInMemory(cause)
	log, err := commitlog.Open(q.logOptions(false))
	if err != nil {
		return err
	}
	if log.EndOffset() != end {
		return errors.Join(fmt.Errorf("the metadata log ends at %d instead of %d", log.EndOffset(), end), log.Abandon())
	}
	q.setLog(log)
	q.loader = metadata.NewLoader(q.Image())
	return nil
}

// Settle writes the changes that were kept in memory, if the disk has space. It reports whether everything is on disk.
// The broker calls it periodically.
func (q *Quorum) Settle() bool {
	<-q.turn
	defer q.turn.release()
	return q.settle()
}

// settle implements Settle. The caller holds the turn.
func (q *Quorum) settle() bool {
	if q.unwritten.disk == nil {
		return true
	}
	if q.failure != nil || !q.hasSpace() || commitlog.NoRoomToOpen(q.unwritten.disk.FS, q.dir) {
		return false
	}
	memory, kept := q.o, q.unwritten
	q.o = *kept.disk
	log, err := q.persist(kept)
	switch {
	case err == nil:
		_ = q.log.Abandon() // the in-memory log has nothing to flush
		q.setLog(log)
		q.unwritten = unwritten{state: kept.state}
		q.o.Logger.Info("metadata log written after disk space was freed", "dir", q.dir, "end_offset", log.EndOffset())
		return true
	case vfs.IsFull(err):
		q.o = memory
	default:
		q.failure = fmt.Errorf("%w: %w", ErrFailed, err)
	}
	return false
}

// minFreeBytes is the free space needed before the quorum tries to write to disk again.
const minFreeBytes = 64 << 10

func (q *Quorum) hasSpace() bool {
	free, known, err := vfs.FreeBytes(q.unwritten.disk.FS, q.o.LogDir)
	return err != nil || !known || free >= minFreeBytes
}

// persist opens the log on disk and appends the missing batches.
func (q *Quorum) persist(kept unwritten) (_ *commitlog.Log, err error) {
	log, err := commitlog.Open(q.logOptions(false))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, log.Abandon())
		}
	}()
	if err = kept.state.write(q.o.FS, q.dir); err != nil {
		return nil, err
	}
	if err = log.AssignEpoch(q.epoch); err != nil {
		return nil, err
	}
	for _, batch := range kept.batches {
		h := batch.Header()
		if h.BaseOffset < log.EndOffset() {
			continue // an earlier attempt wrote this batch
		}
		info, err := log.AppendAsLeader(bytes.Clone(batch), commitlog.AppendOptions{LeaderEpoch: h.LeaderEpoch,
			Origin: commitlog.OriginRaft})
		if err == nil && info.BaseOffset != h.BaseOffset {
			err = fmt.Errorf("batch for offset %d was appended at %d", h.BaseOffset, info.BaseOffset)
		}
		if err != nil {
			return nil, err
		}
	}
	if err = log.Flush(); err != nil {
		return nil, err
	}
	log.UpdateHighWatermark(log.EndOffset())
	return log, nil
}

// A deletion waits at most settleTries times settlePause for the space that it frees.
const (
	settleTries = 50
	settlePause = 100 * time.Millisecond
)

// awaitSpace waits until the deletion of a topic is on disk, and gives up if the deletion frees too little space. If
// the process then dies before there is space, the topic reappears, empty.
func (q *Quorum) awaitSpace(ctx context.Context) {
	for range settleTries {
		if q.Settle() || q.o.After == nil {
			return
		}
		over := make(chan struct{})
		q.o.After(settlePause, func() { close(over) })
		select {
		case <-over:
		case <-ctx.Done():
			return
		}
	}
	q.o.Logger.Warn("a topic was deleted, but the disk is still full: the deletion is not written yet")
}

// closeFull ignores an error of Close that was caused by a full disk, because the next start recovers the log.
func (j *journal) closeFull(err error) error {
	if !vfs.IsFull(err) {
		return err
	}
	j.o.Logger.Warn("the disk is full: the metadata log is recovered at the next start", "dir", j.dir, "error", err)
	return nil
}
