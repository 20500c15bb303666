package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	maxTails = 4 // each holds one of the admin port's connections
	// tailEvery is the time between two looks at the high watermarks. Polling keeps the tail out of the path of appends.
	tailEvery = 500 * time.Millisecond
	// tailTime is the life of a stream. The browser then connects again, which checks its token again.
	tailTime = 5 * time.Minute
)

// ServeTail sends the newest records of a topic or partition as server-sent events. Each event is a JSON string with
// table rows. It skips records that come faster than a page per event, and says so.
func (s *Site) ServeTail(w http.ResponseWriter, r *http.Request) {
	v, err := s.begin(w, r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	defer s.tails.Add(-1)
	if s.tails.Add(1) > maxTails {
		http.Error(w, fmt.Sprintf("%d live tails are open; close one first", maxTails), http.StatusTooManyRequests)
		return
	}
	v.show = showTail
	t := &tail{view: v, next: map[int32]int64{}}
	if err := s.work(r.Context(), t.poll); err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	v.audit("topic", v.topic, "partition", cmp.Or(v.values.Get("partition"), "all"), "tail", true)
	w.Header().Set("Content-Type", "text/event-stream")
	ticker := time.NewTicker(tailEvery)
	defer ticker.Stop()
	out := http.NewResponseController(w)
	_ = out.SetWriteDeadline(v.now.Add(tailTime + viewTime))
	for range tailTime / tailEvery {
		if t.send(w) != nil || out.Flush() != nil {
			return
		}
		select {
		case <-ticker.C:
		case <-r.Context().Done():
		}
		if s.work(r.Context(), t.poll) != nil {
			return
		}
	}
}

type tail struct {
	*view
	next map[int32]int64 // the first offset that was not sent, by partition
	news tailEvent
}

// tailEvent is what one poll has found.
type tailEvent struct {
	Problems []error
	Rows     []row // the newest first
	Skipped  int64 // offsets
}

// poll replaces the news.
func (t *tail) poll(ctx context.Context) error {
	t.news = tailEvent{}
	t.loadSchemas(ctx)
	partitions, err := t.selected(t.source.Partitions(t.topic))
	var rows []row
	first, fresh := len(t.next) == 0, int64(0)
	for _, p := range partitions {
		from := min(t.next[p.ID], p.HighWatermark)
		if t.next[p.ID] = p.HighWatermark; p.Offline != nil || from == p.HighWatermark {
			continue
		}
		fresh += p.HighWatermark - from
		more, err := t.readRows(ctx, p, max(from, p.HighWatermark-pageRecords), pageRecords)
		if err != nil {
			t.news.Problems = append(t.news.Problems, fmt.Errorf("%s: %w", p.name(), err))
		}
		rows = merge(rows, more)
		rows = rows[max(len(rows)-pageRecords, 0):]
	}
	slices.Reverse(rows)
	if t.news.Rows = rows; !first {
		t.news.Skipped = max(fresh-int64(len(rows)), 0)
	}
	return cmp.Or(err, ctx.Err())
}

// send writes the news as one event.
func (t *tail) send(w io.Writer) error {
	rows, err := siteTemplates.execute("tail.html", t.news)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(strings.TrimSpace(string(rows)))
	_, err = fmt.Fprintf(w, "data: %s\n\n", text)
	return err
}
