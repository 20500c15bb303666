package web

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/offline/schemas"
)

// searchState describes the progress of a search, including earlier requests.
type searchState struct {
	searchTotals
	AcrossTopics bool
	Percent      int
	Topics       int64
	Partitions   int64            // in a search of one topic
	Finished     int64            // topics if AcrossTopics, and otherwise partitions
	Unfinished   []searchPosition // up to maxRows unfinished partitions that this request read
	Stop         string           // the limit at which the request has paused, or ""
	Gaps         bool             // something could not be read or decoded
	Complete     bool             // the search has ended and has skipped nothing
	DeletedStart string           // see deletedStartRemark
	Explanation  string           // the indexes used and the bytes read
	Pending      []string         // problems that the next request may not have
	Skipped      []string         // the partitions that a retry searches
	Reasons      []string         // why this request has skipped some of them
	Compacted    string           // see compactedRemark
	Command      *searchCommand
	Earlier      int64 // number of matches on earlier pages
	Undecoded    bool
	StoredKeys   bool   // an exact key was compared undecoded, although the cluster has schemas
	Instead      string // URL of a suggested search that would match the near misses
}

type searchPosition struct {
	Partition int32
	Next      link
	End       int64
}

// results returns the data of the template "records.html".
func (s *search) results() *recordList {
	state := &searchState{searchTotals: s.totals, AcrossTopics: s.acrossTopics(), Stop: s.stop,
		Pending: s.pendingProblems(), Reasons: s.reasons,
		Earlier: s.totals.Matches, Undecoded: s.result.Undecoded, Instead: s.nearMissAddress()}
	state.Matches += int64(len(s.result.Rows))
	state.add(s.result.Usage)
	for _, topic := range atMost(slices.Sorted(maps.Keys(s.skipped)), maxRows) {
		state.Skipped = append(state.Skipped,
			namePartitions(slices.Collect(maps.Keys(s.skipped[topic].offsets)))+" of "+topic)
	}
	state.Compacted = s.compactedRemark(&state.usage)
	state.Gaps = s.gapCount() > 0 || len(s.skipped) > 0 || state.Compacted != ""
	state.Complete, state.Explanation = state.Stop == "" && !state.Gaps, state.explain()
	state.DeletedStart = s.deletedStartRemark(&state.usage)
	state.StoredKeys = s.terms.KeyEquals != "" && s.terms.KeyFormat == keyText &&
		s.site.o.Image().Topic(schemas.Topic) != nil
	s.measureProgress(state)
	list := &recordList{Search: state, Rows: s.result.Rows, Problems: s.notes, Later: s.nextLink(state.searchTotals),
		Zone: s.zoneName()}
	list.From, list.To = s.formatSpan(s.span())
	return list
}

func (s *search) gapCount() int64 {
	if s.result.Undecoded {
		return s.lost + 1
	}
	return s.lost
}

// measureProgress estimates how much has been searched. All topics have the same weight, and so have the partitions of
// a topic. The percentage stops at 99, because it is only an estimate.
func (s *search) measureProgress(state *searchState) {
	done, open := float64(s.done), 0
	if l := s.latest; l != nil {
		open = len(l.waiting()) + len(l.after.offsets)
		searched := float64(len(l.locator.ids) - open)
		for _, id := range slices.Sorted(maps.Keys(l.after.offsets)) {
			if at, read := l.Cursors[id]; read {
				searched += at.share()
				state.Unfinished = append(state.Unfinished,
					searchPosition{id, link{Text: itoa(at.Next), Address: l.recordsURL(id, at.Next, showRecords)}, at.End})
			}
		}
		done += searched / float64(len(l.locator.ids))
	}
	state.Finished, state.Partitions = int64(s.partitions-open), int64(s.partitions)
	state.Unfinished = atMost(state.Unfinished, maxRows)
	if state.AcrossTopics {
		state.Finished, state.Topics, state.Unfinished = int64(s.selected-len(s.names)+s.done), int64(s.selected), nil
	}
	state.Percent = min(int(100*done/float64(max(len(s.names), 1))), 99)
}

// share estimates the fraction of a partition that has been searched.
func (p partitionCursor) share() float64 {
	far := p.Far
	if p.Next >= far { // past the expected range, the search continues for out-of-order records
		far = p.End
	}
	return min(max(float64(p.Next-p.Near)/float64(max(far-p.Near, 1)), 0), 1)
}

// nextLink returns the link that continues the search or retries its skipped parts, or nil if nothing is left.
func (s *search) nextLink(totals searchTotals) *link {
	changes := append(spanParams(s.span()), "totals", totals.encode())
	if gaps := s.gapCount(); gaps > 0 {
		changes = append(changes, "gaps", itoa(gaps))
	}
	text := "Continue"
	switch {
	case s.done < len(s.names):
		changes = append(changes, "next", s.after.String(), "skipped", s.skipped.String(), "retry", s.retry.String())
		if s.acrossTopics() {
			changes = append(changes, "next-topic", s.names[s.done])
		}
	case len(s.skipped) > 0:
		text, changes = "Retry the skipped parts", append(changes, "retry", s.skipped.String())
	default:
		return nil
	}
	return &link{Text: text, Address: s.searchURL(changes...) + "#records"}
}

// nearMissAddress returns the URL of the search with the suggested terms, or "" if there is no suggestion.
func (s *search) nearMissAddress() string {
	instead := s.result.Instead
	replacesTwoTerms := instead.Key != "" && s.terms.Key != "" && s.terms.KeyEquals != ""
	if instead.Key+instead.Grep == "" || s.terms.Invert || replacesTwoTerms {
		return ""
	}
	changes := []string{"key", cmp.Or(instead.Key, s.terms.Key), "text", cmp.Or(instead.Grep, s.terms.Text)}
	if instead.Key != "" && s.terms.Key == "" {
		changes = append(changes, "key-equals", "")
	}
	if instead.Grep != "" {
		changes = append(changes, "regexp", "1")
	}
	return s.searchURL(changes...) + "#records"
}

// searchURL is like chartURL, but returns the URL that starts the same search again.
func (v *view) searchURL(changes ...string) string {
	pairs := append(v.terms.parameters(), "show", v.show)
	if v.acrossTopics() {
		pairs = append(pairs, "view", viewSearch, "topic", "", "topics", strings.Join(v.topics, ","))
	}
	return v.chartURL(append(pairs, changes...)...)
}
