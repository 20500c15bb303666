package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/readpool"
)

// lookupRunner runs the lookups of a request in order until they wait for a disk, and then the rest in parallel.
type lookupRunner struct {
	// run may be called on any goroutine. Neither function may keep its arguments.
	run  func(*offsetLookup, *commitlog.Trace)
	done func(*offsetLookup)

	stopwatch readpool.Stopwatch
	added     int
	slow      bool
	postponed []offsetLookup

	// The lookups that run in order share this memory.
	current offsetLookup
	trace   commitlog.Trace
}

func (a *API) newLookupRunner(request *kmsg.ListOffsetsRequest, run func(*offsetLookup, *commitlog.Trace),
	done func(*offsetLookup)) *lookupRunner {
	entries := 0
	for _, t := range request.Topics {
		entries += len(t.Partitions)
	}
	return &lookupRunner{run: run, done: done, stopwatch: readpool.NewStopwatch(a.Clock, entries)}
}

func (r *lookupRunner) add(l offsetLookup) {
	if r.slow {
		r.postponed = append(r.postponed, l)
		return
	}
	r.current = l
	r.run(&r.current, &r.trace)
	r.done(&r.current)
	r.slow = r.stopwatch.Slow(r.added, 0)
	r.added++
}

// finish runs the lookups that add has postponed.
func (r *lookupRunner) finish() {
	rest := r.postponed
	if len(rest) == 0 {
		return
	}
	readpool.Each(len(rest), func(i int) *readpool.Disk { return rest[i].partition.Disk() },
		func(i int) { r.run(&rest[i], new(commitlog.Trace)) })
	for i := range rest {
		r.done(&rest[i])
	}
}
