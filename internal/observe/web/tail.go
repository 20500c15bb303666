package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"tidemark/internal/base/await"
)

const (
	maxTails = 4 // each holds one of the admin port's connections
	// tailInterval is the interval at which the high watermarks are polled. Polling keeps the tail out of the append path.
	tailInterval = 500 * time.Millisecond
	// tailTime is the maximum lifetime of a stream. The browser then reconnects, so its token is checked again.
	tailTime = 5 * time.Minute
)

// ServeTail sends the newest records of a topic or partition as server-sent events. Each event is a JSON string with
// table rows. If more than a page of records arrives between events, it skips the oldest and reports how many.
//
// The id of an event is a bookmark. The stream continues from the one in the header Last-Event-ID or in "next".
func (s *Site) ServeTail(w http.ResponseWriter, r *http.Request) {
	v, err := s.begin(w, r)
	if id := r.Header.Get("Last-Event-ID"); id != "" && err == nil {
		v.next, err = parseBookmark(id)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	defer s.tails.Add(-1)
	if s.tails.Add(1) > maxTails {
		http.Error(w, fmt.Sprintf("%d live tails are open; close one first", maxTails), http.StatusTooManyRequests)
		return
	}
	ctx, cancel := await.WithTimeout(r.Context(), s.life, tailTime)
	defer cancel()
	locator, err := s.locate(ctx, v.topic, v.partition)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	s.o.Audit(v.visitor.Address, "topic", v.topic, "partition", cmp.Or(v.values.Get("partition"), "all"), "tail", true)
	w.Header().Set("Content-Type", "text/event-stream")
	ticker := time.NewTicker(tailInterval)
	defer ticker.Stop()
	out := http.NewResponseController(w)
	_ = out.SetWriteDeadline(v.now.Add(tailTime + viewTimeout))
	v.warnOfIgnored("the live tail", "key", "key-equals", "text", "header", "producer", "invert")
	if len(v.warnings) > 0 {
		err = tailEvent{Problems: v.warnings}.send(w)
	}
	for t := (tail{view: v, next: v.next.offsets}); err == nil; locator, err = s.locate(ctx, v.topic, v.partition) {
		if event := t.advance(ctx, locator); ctx.Err() != nil || event.send(w) != nil || out.Flush() != nil {
			return
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

type tail struct {
	*view
	next     map[int32]int64 // the first offset that was not sent, by partition
	waits    map[int32]int   // number of polls for which an open transaction has held a partition at the same offset
	problems []string        // problems from the previous poll
}

// tailEvent is the result of one poll.
type tailEvent struct {
	Problems []string // set only if they changed
	Rows     []row    // the newest first
	Skipped  int64    // number of skipped offsets
	id       string   // empty if there are too many partitions
}

// longWaitPolls is the number of polls after which an open transaction is reported. Most end sooner.
const longWaitPolls = 4

// advance reads the new records of all partitions.
func (t *tail) advance(ctx context.Context, locator *replicaLocator) (event tailEvent) {
	starts := map[int32]int64{}
	for _, id := range locator.ids {
		starts[id] = unset
		if next, known := t.next[id]; known {
			starts[id] = next
		}
	}
	g := locator.gather(ctx, recordsRequest{Visitor: t.visitor, Topic: t.topic, Show: showTail, Starts: starts,
		Resumed: t.waits == nil && len(t.next) > 0})
	problems, waits := g.problems(), map[int32]int{}
	for _, id := range slices.Sorted(maps.Keys(g.Cursors)) {
		at := g.Cursors[id]
		if at.Held && starts[id] == unset {
			waits[id] = longWaitPolls
		} else if at.Held && starts[id] == at.End {
			waits[id] = t.waits[id] + 1
		}
		if waits[id] >= longWaitPolls && len(problems) < maxRows {
			problems = append(problems, fmt.Sprintf("In partition %d, an open transaction holds back the records from "+
				"offset %d on.", id, at.End))
		}
		if starts[id] != unset {
			event.Skipped += max(at.End-starts[id], 0)
		}
		starts[id] = at.End
	}
	t.next, t.waits = starts, waits
	if len(starts) <= maxOpenPartitions {
		event.id = bookmark{begun: slices.Max(locator.ids) + 1, offsets: starts}.String()
	}
	event.Rows = t.present(g.Rows)
	event.Skipped = max(event.Skipped-int64(len(g.Rows)), 0)
	slices.Reverse(event.Rows)
	if !slices.Equal(problems, t.problems) {
		t.problems, event.Problems = problems, problems
	}
	return event
}

// send writes one server-sent event.
func (event tailEvent) send(w io.Writer) error {
	rows, err := siteTemplates.execute("tail.html", event)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(strings.TrimSpace(string(rows)))
	if event.id != "" {
		_, _ = fmt.Fprintf(w, "id: %s\n", event.id) // the next write reports the error
	}
	_, err = fmt.Fprintf(w, "data: %s\n\n", text)
	return err
}
