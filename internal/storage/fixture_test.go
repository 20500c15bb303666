package storage_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/jobs/cleaner"
	"tidemark/test/harness/leaks"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

const (
	logDir       = "/data"
	partitionDir = logDir + "/t-0"
	// oldEnd is the log end offset before a job begins. The segments start at 0, 4, 8 and 12.
	oldEnd = 16
)

var partition = kafka.TopicPartition{Topic: "t"}

func now() time.Time { return time.UnixMilli(startMs) }

// A replica is a log with its cleaner and its model. While a job runs, only the change uses the model.
type replica struct {
	model
	*commitlog.Log
	disk     *vfs.Mem
	options  commitlog.Options
	cleaner  *cleaner.Cleaner
	pause    atomic.Pointer[pause]
	logged   strings.Builder
	backfill *selfheal.Backfill
	// finish, if a job sets it, checks the job's result once the change has ended too.
	finish func() error
}

// storedReplica returns the closed log that a job begins with.
func storedReplica(t *testing.T, j job) *replica {
	cfg := commitlog.DefaultConfig()
	cfg.SegmentBytes, cfg.SegmentIndexBytes, cfg.IndexIntervalBytes, cfg.SegmentMs = 700, 240, 100, math.MaxInt64
	cfg.CleanupPolicy, cfg.MinCleanableDirtyRatio = commitlog.CleanupCompact|commitlog.CleanupDelete, 0
	cfg.RetentionMs, cfg.KeyIndex = hourMs, true
	r := &replica{model: model{expires: j.expires, compacts: j.compacts, loses: j.loses}, disk: vfs.NewMem(),
		options: commitlog.Options{Dir: partitionDir, Topic: partition.Topic, Config: cfg, Clock: now, ParallelSyncs: 1,
			Kind: recovery.Replica}}
	must.Succeed(t, r.disk.MkdirAll(partitionDir, 0o755), r.open())
	for offset := range int64(oldEnd) {
		one := newRow(offset, oldEpoch)
		if j.noTimestamps {
			one.timestamp = -1
		}
		must.Succeed(t, r.append(one, true))
	}
	must.Succeed(t, r.Close())
	for _, e := range must.Value(r.disk.ReadDir(partitionDir)) {
		if slices.Contains(j.without, path.Ext(e.Name())) {
			must.Succeed(t, r.disk.Remove(path.Join(partitionDir, e.Name())))
		}
	}
	if j.fault != nil {
		must.Succeed(t, j.fault.inject(r.disk))
	}
	r.disk.SyncAll()
	return r
}

func (r *replica) open() (err error) {
	r.disk.SetClock(now)
	o := &r.options
	o.FS = withSteps(r.disk, func(op faultfs.Op, name string) { r.pause.Load().step(op, name) })
	o.Logger = slog.New(slog.NewTextHandler(&r.logged, &slog.HandlerOptions{Level: slog.LevelError}))
	if r.Log, err = commitlog.Open(*o); err != nil {
		return err
	}
	r.Attach(commitlog.Role{Leads: true, HasPeers: true})
	r.UpdateHighWatermark(r.EndOffset())
	r.cleaner = cleaner.New(cleaner.Options{FS: o.FS, Clock: now, Logger: o.Logger,
		Config: cleaner.Config{Threads: 1, DedupeBufferBytes: 4096, LoadFactor: 0.9, IOBufferBytes: 4096},
		Sleep:  func(context.Context, time.Duration) error { return nil },
		Logs:   func() []cleaner.Partition { return []cleaner.Partition{{Name: partition, Log: r.Log, Dir: logDir}} },
	})
	return nil
}

// restarted opens a copy of the disk. keep is the share of the unsynced data that it has.
func (r *replica) restarted(keep float64) (*replica, error) {
	c := &replica{model: r.model, options: r.options, disk: r.disk.CrashClone(rand.New(rand.NewPCG(1, 1)), keep)}
	c.rows = slices.Clone(r.rows)
	c.options.Clean = r.closed()
	c.options.RecoveryPoint, c.options.StartOffset = r.RecoveryPoint(), r.StartOffset()
	c.options.StartVerified = true
	return c, c.open()
}

func (r *replica) closed() bool { return errors.Is(r.Err(), commitlog.ErrClosed) }

func (r *replica) append(one row, rolls bool) error {
	if rolls && one.offset%4 == 0 && one.offset > r.ActiveBaseOffset() {
		if err := r.Roll(); err != nil {
			return err
		}
	}
	r.rows, r.end = append(r.rows, one), one.offset+1
	err := r.Replicate(one.batch(), one.epoch, 0)
	r.UpdateHighWatermark(r.EndOffset())
	return err
}

func (r *replica) appendUpTo(end int64, rolls bool) (err error) {
	for err == nil && r.end < end {
		err = r.append(newRow(r.end, newEpoch), rolls)
	}
	return err
}

func (r *replica) truncate(offset int64) error {
	if err := r.TruncateReplica(offset, false); err != nil {
		return err
	}
	// The truncated records justify what compaction has removed so far, but nothing that it removes from now on.
	if r.compacts {
		left, err := readRows(r.Log, r.EndOffset())
		if err != nil {
			return err
		}
		r.rows = slices.DeleteFunc(slices.Clone(r.rows), func(one row) bool {
			return r.mayLack(one, 0) && !slices.ContainsFunc(left, func(l row) bool { return l.offset == one.offset })
		})
	}
	r.end = r.EndOffset()
	r.UpdateHighWatermark(r.end)
	r.rows = slices.DeleteFunc(r.rows, func(one row) bool { return one.offset >= offset })
	return nil
}

// check compares the log with the model, as it is and after a kill and a power loss. It closes the log.
func (r *replica) check() error {
	for _, c := range []struct {
		event string
		keep  float64
		end   int64
	}{{"kill", 1, r.end}, {"power loss", 0, r.RecoveryPoint()}} {
		after, err := r.restarted(c.keep)
		if err == nil {
			err = errors.Join(r.compare(after.Log, c.end), leaks.Check(after))
		}
		if err != nil {
			return fmt.Errorf("after a %s: %w", c.event, err)
		}
	}
	var err error
	if !r.closed() {
		err = errors.Join(r.compare(r.Log, r.end), r.Err())
	}
	return errors.Join(err, r.checkLeftovers())
}

// checkLeftovers also finds the references on segments that have left the log, because those keep their files.
func (r *replica) checkLeftovers() error {
	err := leaks.Check(r)
	for _, e := range must.Value(r.disk.ReadDir(partitionDir)) {
		if slices.Contains([]string{".deleted", ".cleaned", ".swap", ".tmp"}, path.Ext(e.Name())) {
			err = errors.Join(err, fmt.Errorf("%s remains", e.Name()))
		}
	}
	return err
}
