package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Limits for one HTTP request of a search. The script, or else the user, continues with the next request.
const (
	searchBytes = 16 * stepBytes
	searchTime  = 2 * time.Second
	// scriptRecords is the number of matches in a response to the script. It is larger than a page, because matches that
	// do not fit are read again.
	scriptRecords = 4 * pageRecords
)

// The reasons for which a search pauses.
const (
	stopMatches = "matches"
	stopBytes   = "bytes"
	stopTime    = "time"
)

// search is one request's part of a search. It takes the topics in name order, and all partitions of a topic together.
// No node keeps state between requests: the URL of the next one holds the position and the totals.
//
// The partitions that cannot be searched now are collected in query.skipped. A retry moves them to query.retry, and
// searches only those.
type search struct {
	*view
	site       *Site
	names      []string // the topics, sorted
	selected   int      // number of topics, including those that a retry leaves out
	done       int      // number of topics that are finished
	after      bookmark // position in names[done]
	latest     *listing // the latest read of names[done], or nil
	partitions int      // number of partitions in the topic that was read last

	result  recordsResponse
	notes   []string // problems that a later request cannot fix
	lost    int64    // number of such problems, including those of earlier requests
	reasons []string // why this request has added to query.skipped
	stop    string   // "" if the search has reached the end of everything that can be read
}

// search continues the search that the URL describes, until it has the given number of matches or reaches a limit.
func (s *Site) search(ctx context.Context, v *view, topics []string, rows int) (*search, error) {
	current := &search{view: v, site: s, names: topics, selected: len(topics), after: v.next, lost: max(v.gaps, 0)}
	if len(v.retry) > 0 && v.acrossTopics() {
		current.names = slices.Sorted(maps.Keys(v.retry))
	}
	if len(v.retry) > 0 && !v.values.Has("next") {
		current.after = v.retry[current.names[0]]
	}
	if name := v.values.Get("next-topic"); name != "" && v.acrossTopics() {
		var exists bool
		if current.done, exists = slices.BinarySearch(current.names, name); !exists {
			current.after = bookmark{}
			current.skip(fmt.Sprintf("The topic %s was deleted during the search.", name))
		}
	}
	err := current.run(ctx, rows)
	if s.life.Err() != nil {
		err = errStopping
	}
	return current, err
}

func (s *search) run(ctx context.Context, rows int) error {
	allowed, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	for s.done < len(s.names) && s.stop == "" {
		limits := listLimits{rows - len(s.result.Rows), searchBytes - s.result.Bytes, allowed}
		switch err := s.readTopic(ctx, limits); {
		case err != nil || s.done == len(s.names):
			return err
		case len(s.result.Rows) >= rows:
			s.stop = stopMatches
		case s.result.Bytes >= searchBytes:
			s.stop = stopBytes
		case allowed.Err() != nil:
			s.stop = stopTime
		}
	}
	return nil
}

// readTopic continues in the current topic.
func (s *search) readTopic(ctx context.Context, limits listLimits) error {
	v := s.topicView()
	locator, err := s.site.locate(ctx, v.topic, v.partition)
	if errors.Is(err, errNotFound) {
		s.skip(fmt.Sprintf("Skipped %v.", err))
		s.nextTopic()
		return nil
	}
	if err != nil {
		return err
	}
	if v.next.topic != "" && v.next.topic != locator.shortID() {
		s.skip(fmt.Sprintf("The topic %s was deleted during the search, and created again.", v.topic))
		s.nextTopic()
		return nil
	}
	l := v.listRecords(ctx, locator, v.span(), limits)
	l.after.topic = locator.shortID()
	s.collect(l)
	switch {
	case l.unfinished() > 0: // the topic has more to read
	case len(l.after.offsets) == 0: // the topic is finished
		s.nextTopic()
	case v.next.begun == 0 || len(l.Cursors) > 0:
		// The next call locates the unreadable partitions again, because another broker may have taken over.
	default:
		s.postpone(l.after.offsets, s.pendingProblems())
		s.nextTopic()
	}
	return nil
}

// topicView returns the view of the same search in the current topic alone.
func (s *search) topicView() *view {
	v := *s.view
	v.topic, v.next, v.values = s.names[s.done], s.after, maps.Clone(s.values)
	v.values.Set("topic", v.topic)
	return &v
}

func (s *search) nextTopic() {
	s.done, s.after, s.latest = s.done+1, bookmark{}, nil
	if s.done < len(s.names) {
		s.after = s.retry[s.names[s.done]]
	}
}

// postpone leaves some partitions of the current topic to a retry.
func (s *search) postpone(offsets map[int32]int64, reasons []string) {
	if s.skipped.add(s.names[s.done], s.after.topic, offsets) {
		s.reasons = atMost(append(s.reasons, reasons...), maxRows)
	} else {
		s.skip(reasons...)
	}
}

func (s *search) skip(problems ...string) {
	for _, text := range problems {
		if !slices.Contains(s.notes, text) {
			s.notes, s.lost = atMost(append(s.notes, text), maxRows), s.lost+1
		}
	}
}

func (s *search) collect(l *listing) {
	s.site.o.Audit(s.visitor.Address, append([]any{"topic", l.topic}, auditRows(l.Rows, showSearch)...)...)
	s.after, s.latest, s.partitions = l.after, l, len(l.locator.ids)
	s.result.addTotals(l.recordsResponse)
	for _, r := range l.present(l.Rows) {
		// Flipping the sign bit makes negative timestamps sort first.
		r.Order = fmt.Sprintf("%016x %s %08x %016x", uint64(r.Timestamp)^1<<63, l.topic, r.Partition, r.Offset)
		if s.acrossTopics() {
			r.Topic = l.topic
		}
		s.result.Rows = append(s.result.Rows, r)
	}
	slices.SortFunc(s.result.Rows, func(a, b row) int { return cmp.Compare(a.Order, b.Order) })
	final := l.clusterRead
	_, final.unread = l.splitUnread()
	s.skip(s.withTopic(final.problems())...)
	for _, id := range slices.Sorted(maps.Keys(l.held)) {
		s.postpone(map[int32]int64{id: l.held[id]}, s.withTopic([]string{fmt.Sprintf("In partition %d, an open "+
			"transaction holds back the matches from offset %d on. Retry when it has ended, or include uncommitted records.",
			id, l.held[id])}))
	}
}

// pendingProblems describes the unreadable partitions that the next request tries again.
func (s *search) pendingProblems() []string {
	if s.latest == nil {
		return nil
	}
	kept, _ := s.latest.splitUnread()
	return s.withTopic((&clusterRead{unread: kept}).problems())
}

func (s *search) withTopic(problems []string) []string {
	if s.acrossTopics() {
		for i, text := range problems {
			problems[i] = fmt.Sprintf("Topic %s: %s", s.names[s.done], text)
		}
	}
	return problems
}
