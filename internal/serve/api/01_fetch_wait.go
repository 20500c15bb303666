package api

import (
	"cmp"
	"slices"
	"time"

	"tidemark/internal/cluster/replica"
)

// parkFetch waits for enough data, an error or the timeout. done must eventually call readAgain.
func (a *API) parkFetch(f *fetchState, wait time.Duration, done func(expired bool)) replica.ParkedHandle {
	partitions := make([]*replica.Partition, 0, len(f.wanted))
	for i := range f.wanted {
		if !f.wanted[i].unread {
			partitions = append(partitions, f.wanted[i].Replica)
		}
	}
	f.unread = slices.Clone(f.wanted[len(partitions):])
	f.wanted = f.wanted[:len(partitions)]
	f.waited, f.eager = true, f.c.replicates && f.session.Incremental && a.Replicas.RackAware()
	w := replica.ParkOptions{Partitions: partitions, Timeout: wait, Ready: f.ready, Done: done, Resume: f.c.request.Resume,
		ReadsDisk: f.measures()}
	if f.session.Incremental {
		w.Round, w.Join = f.session.Round, f.session.AddDirty
	}
	f.c.beginWait(a.Clock())
	return a.Replicas.ParkWith(f.c.ctx, w)
}

// readAgain completes a fetch that has waited.
func (a *API) readAgain(f *fetchState) {
	f.c.endWait(a.Clock())
	if f.session.Incremental {
		f.session.AddDirty()
		slices.SortFunc(f.wanted, func(a, b fetchPartition) int { return cmp.Compare(a.Rank, b.Rank) })
	}
	f.wanted = append(f.wanted, f.unread...)
	response, _, _ := a.readAll(f)
	a.completeFetch(f, response)
}

// measures reports whether the fetch needs the size of the new data, and not only whether there is any.
func (f *fetchState) measures() bool { return f.request.MinBytes > 1 }

// ready rechecks partition i, and reports whether the parked fetch has enough data. i also indexes f.wanted, which
// excludes the unreadable partitions during the wait.
func (f *fetchState) ready(i int) bool {
	w := &f.wanted[i]
	n, err := w.Replica.ReadableBytes(f.readRequest(w), f.measures())
	if err != nil || f.eager && w.Replica.HighWatermark() != w.SentHighWatermark {
		return true
	}
	if w.remote != nil { // remote records do not count, because a local read cannot return them
		n = 0
	}
	f.readable += n - w.readable
	w.readable = n
	return f.readable >= int64(f.request.MinBytes)
}
