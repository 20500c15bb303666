package logcmd

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/base/await"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
)

// untilStopped runs a command for which a signal or a closed pipe is the normal end.
func (o *options) untilStopped(run func() error) error {
	ctx, stop := signal.NotifyContext(o.ctx, cli.StopSignals()...)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends a command that is blocked in a write
	if file, ok := cli.Unescaped(o.Stdout.Underlying()).(*os.File); ok {
		signal.Ignore(syscall.SIGPIPE)
		go func() {
			for !isClosedPipe(file) && await.Sleep(ctx, pipeCheckInterval) {
				continue
			}
			stop()
		}()
	}
	o.ctx = ctx
	err := run()
	if errors.Is(o.Stdout.Err, syscall.EPIPE) {
		o.Stdout.Err, err = nil, nil
	}
	if ctx.Err() != nil && cli.ConnectFailure(ctx) == nil {
		return nil
	}
	return err
}

const pipeCheckInterval = 250 * time.Millisecond

// isClosedPipe lets "| head" end the command even if no further record arrives.
func isClosedPipe(file *os.File) (closed bool) {
	if raw, err := file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // the next write reports a closed file
			state := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
			_, err := unix.Poll(state, 0)
			closed = err == nil && state[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		})
	}
	return closed
}

// subscriber is the [clusterlog.Subscriber] of --follow.
type subscriber struct {
	*catRun
	read func(partitionScan) error

	followed map[string]bool                // by topic
	starts   map[kafka.TopicPartition]int64 // of the partitions that existed at the start
	scans    map[kafka.TopicPartition]partitionScan
}

// follow chooses the first offset of each partition, and then prints records until the command is stopped.
func (f *subscriber) follow() error {
	o, a := f.options, &f.a
	if o.live.registry != nil {
		o.live.registry.OnOutage = func(err error) { o.Env.Advise("waiting for the %v", err) }
	}
	f.wanted.Wait = nil // the records of an open transaction are printed when it commits
	f.followed = map[string]bool{}
	f.starts = map[kafka.TopicPartition]int64{}
	f.scans = map[kafka.TopicPartition]partitionScan{}
	start := *cmp.Or(f.wanted.FromOffset, new(int64))
	fromLatest := start == math.MaxInt64
	if fromLatest || a.last != nil || a.tail != nil {
		start = clusterlog.AtEnd
	}
	for _, tp := range o.live.selected {
		f.followed[tp.Topic] = true
		f.starts[tp] = start
	}
	if a.tail == nil {
		f.findStarts()
	} else if err := f.printTail(); err != nil || f.lines.full() {
		return err
	}
	o.live.Follow(f.targets, a.committed(), f)
	return nil
}

// printTail prints the existing records of --tail, so that the partitions are followed from their current ends.
func (f *subscriber) printTail() error {
	scanOf := f.planScans(func(t target.Target) partitionScan {
		s := f.scanOf(t)
		s.wanted.ToOffset = new(t.Source.Info().ReadableEnd(f.a.committed())) // compaction must not move the end
		return s
	})
	for _, t := range f.targets {
		s, err := scanOf(t)
		if err = cmp.Or(err, f.read(s)); err != nil && f.ctx.Err() == nil {
			f.Fail(t, err)
		}
		later := f.scanOf(t)
		later.wanted.State = s.wanted.State
		f.scans[t.TopicPartition()] = later
	}
	return f.lines.flush()
}

// findStarts moves the start of each partition to the first record of --last.
func (f *subscriber) findStarts() {
	scanOf := f.planScans(f.scanOf)
	f.dropOmitted(target.OpenTransaction)
	for _, t := range f.targets {
		s, err := scanOf(t)
		if err != nil && f.ctx.Err() == nil {
			f.Fail(t, err)
		}
		if w := s.wanted.Window; w != nil && w.From < w.To {
			f.starts[t.TopicPartition()] = w.From
		}
		s.wanted.Window = nil
		s.wanted.State = cmp.Or(s.wanted.State, new(inspect.CatState))
		f.scans[t.TopicPartition()] = s
	}
}

func (f *subscriber) CaughtUp() { f.keys.reportSkipped() }

func (f *subscriber) Start(tp kafka.TopicPartition) (int64, bool) {
	return f.starts[tp], f.followed[tp.Topic] && f.wantedNumber(tp.Partition)
}

func (f *subscriber) scanBetween(t target.Target, from, to int64) partitionScan {
	s, known := f.scans[t.TopicPartition()]
	if !known {
		s = f.scanOf(t)
		s.wanted.State = new(inspect.CatState)
		f.scans[t.TopicPartition()] = s
		f.live.addedPartitions = true
	}
	s.target = t
	s.wanted.FromOffset, s.wanted.ToOffset = &from, &to
	return s
}

func (f *subscriber) Announce(t target.Target, from, to int64) {
	s := f.scanBetween(t, from, to)
	s.registry.Expire(f.Env.Now())
	inspect.Announce(t, s.wanted, s.registry)
}

func (f *subscriber) Read(t target.Target, from, to int64) error {
	defer f.printOmitted()
	s := f.scanBetween(t, from, to)
	err := cmp.Or(f.read(s), f.lines.flush())
	if f.lines.full() || f.Stdout.Err != nil || s.registry.Err() != nil {
		f.live.Cancel()
	}
	if s.wanted.Limit > 0 && s.wanted.State.Records >= s.wanted.Limit {
		return scan.ErrStop
	}
	return err
}

func (f *subscriber) Fail(t target.Target, err error) {
	f.live.incomplete = true
	f.printFailure(t, err)
}
