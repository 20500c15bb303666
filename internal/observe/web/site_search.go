package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"tidemark/internal/base/await"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/tier"
)

// maxSearches limits concurrent searches, because each holds one of the admin port's few connections.
const maxSearches = 4

var errTooManySearches = fmt.Errorf("%d searches are running; reload in a moment", maxSearches)

// findForms holds the initial values of the search form and the offset form.
type findForms struct {
	Kept                        []parameter
	Terms                       terms
	From, To, Partition, Offset string
	Failure                     string // why nothing was searched

	AcrossTopics bool
	Topics       string
	Wider        string // URL of the same search on the page that takes several topics
}

func (v *view) findForms() *findForms {
	f := &findForms{Terms: v.terms, From: v.timeFieldValue("from", v.from), To: v.timeFieldValue("to", v.to)}
	if v.acrossTopics() {
		f.AcrossTopics, f.Kept, f.Topics = true, v.parameters("view", "zone"), strings.Join(v.topics, ", ")
		return f
	}
	f.Kept = v.parameters("topic", "zone", "exact", "node", "reset")
	f.Partition, f.Offset = v.values.Get("partition"), v.values.Get("offset")
	f.Wider = v.searchURL("view", viewSearch, "topics", v.topic, "topic", "", "partition", "", "show", "", "exact", "",
		"node", "")
	return f
}

// searchPage is the page that searches across topics.
type searchPage struct {
	Find    *findForms
	Records *recordList // nil if nothing was searched
}

func (s *Site) serveSearchPage(w http.ResponseWriter, r *http.Request, v *view) {
	page, status := &searchPage{Find: v.findForms()}, http.StatusOK
	if v.show == showSearch {
		page.Records, status = s.searchFromForm(r.Context(), v, page.Find)
	}
	s.respond(w, v, status, "Search", sitePage{Search: page})
}

// searchFromForm returns a page of matches, or reports in the form why there is none.
func (s *Site) searchFromForm(ctx context.Context, v *view, form *findForms) (*recordList, int) {
	list, status, err := s.findMatches(ctx, v, pageRecords)
	if err != nil {
		form.Failure = err.Error()
	} else if v.gaps > 0 {
		list.Problems = append(list.Problems, earlierGaps)
	}
	return list, status
}

// ServeSearch continues a search for the script. It takes the parameters of a page, and responds with only the section
// that lists the matches.
func (s *Site) ServeSearch(w http.ResponseWriter, r *http.Request) {
	v, err := s.begin(w, r)
	if err == nil && v.show != showSearch {
		err = errors.New("the URL does not describe a search")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	defer s.searches.Add(-1)
	if s.searches.Add(1) > maxSearches {
		http.Error(w, errTooManySearches.Error(), http.StatusTooManyRequests)
		return
	}
	list, status, err := s.findMatches(r.Context(), v, scriptRecords)
	if err != nil {
		http.Error(w, err.Error(), status)
		return
	}
	list.Search.Earlier = 0 // the script keeps the earlier matches
	text, err := siteTemplates.execute("records.html", list)
	if err != nil {
		http.Error(w, "the matches cannot be rendered: "+err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = w.Write(text)
}

// findMatches checks the parameters of a search, and runs one request's part of it.
func (s *Site) findMatches(ctx context.Context, v *view, rows int) (list *recordList, status int, err error) {
	ctx, cancel := await.WithTimeout(ctx, s.life, viewTimeout)
	defer cancel()
	if _, err := v.terms.conditions(v.warnOf("search")); err != nil {
		return nil, http.StatusBadRequest, err
	}
	topics, unmatched := []string{v.topic}, []string(nil)
	if v.acrossTopics() {
		if topics, unmatched, err = s.selectTopics(v.topicPatterns()); err != nil {
			return nil, http.StatusBadRequest, err
		}
	}
	found, err := s.search(ctx, v, topics, rows)
	if err != nil {
		return nil, http.StatusServiceUnavailable, err
	}
	for _, pattern := range unmatched {
		found.skip(fmt.Sprintf("This node knows no topic that matches %s.", pattern))
	}
	list = found.results()
	list.Search.Command = s.searchCommand(ctx, v)
	return list, http.StatusOK, nil
}

// selectTopics resolves names and patterns like those of "log cat --topic" to sorted names. Only a pattern that
// starts with an underscore matches internal topics. A plain name is always selected, and the search reports
// it if it does not exist.
func (s *Site) selectTopics(patterns []string) (names, unmatched []string, err error) {
	for _, pattern := range patterns {
		if len(pattern) > maxParameter {
			return nil, nil, fmt.Errorf("a topic name is longer than %d bytes", maxParameter)
		}
		if !strings.ContainsAny(pattern, `*?[\`) {
			names = append(names, pattern)
			continue
		}
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, nil, fmt.Errorf("the topic pattern %s is invalid: %w", pattern, err)
		}
		before := len(names)
		for topic := range s.o.Image().Topics() {
			internal := kafka.IsInternalTopic(topic.Name) || topic.Name == tier.MetadataTopic
			if kafka.MatchesTopic(topic.Name, pattern) && (!internal || strings.HasPrefix(pattern, "_")) {
				names = append(names, topic.Name)
			}
		}
		if len(names) == before {
			unmatched = append(unmatched, pattern)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), unmatched, nil
}
