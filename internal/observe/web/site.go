package web

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/timeline"
	"tidemark/record"
)

// Options configures a [Site]. Only Memory may be nil.
type Options struct {
	Source  Source
	Cluster Cluster
	Subject string // the node's display name
	Clock   func() time.Time
	Memory  record.Memory // for decompression

	Mux   *noderpc.Mux // sends requests to other brokers, and handles theirs
	Image func() *metadata.Image
	Ready func() bool // Source is used only while the node is ready
	// Protection describes how this node restricts record access for Kafka clients, or returns "".
	Protection func() string
	HasToken   bool // the [Guard] checks an admin token
	Audit      Audit
}

// Audit is called before records are shown. attrs identifies them, as slog key-value pairs.
type Audit func(visitor netip.Addr, attrs ...any)

// Site serves the web UI.
type Site struct {
	o         Options
	cache     timeline.Cache
	registry  schemaCache
	working   *semaphore.Weighted
	searching *semaphore.Weighted
	using     locks.RWMutex // read-locked while Source is in use
	tails     atomic.Int32
	searches  atomic.Int32
	life      context.Context
	end       context.CancelFunc

	visits    *semaphore.Weighted // limits concurrent console requests
	diagnoses diagnosisCache

	transactionWait time.Duration // for an open transaction that holds a match back
}

const (
	maxWorking  = 2 // concurrent requests that read logs, so that the web UI cannot starve Kafka clients
	viewTimeout = 45 * time.Second
)

// NewSite returns a site. It does no work until the first request.
func NewSite(o Options) *Site {
	s := &Site{o: o, working: semaphore.NewWeighted(maxWorking), visits: semaphore.NewWeighted(maxVisits)}
	s.searching = semaphore.NewWeighted(maxWorking - 1)
	s.transactionWait = 3 * time.Second
	s.life, s.end = context.WithCancel(context.Background())
	askReplicas.Handle(o.Mux, s.handleReplicas)
	askChart.Handle(o.Mux, s.handleChart)
	askExtent.Handle(o.Mux, s.handleExtent)
	askPart.Handle(o.Mux, s.handlePart)
	askRecords.Handle(o.Mux, s.handleRecords)
	askSearch.Handle(o.Mux, s.handleRecords)
	askSchemas.Handle(o.Mux, s.handleSchemas)
	return s
}

// Close cancels all requests and waits until none of them uses the [Source].
func (s *Site) Close() {
	s.end()
	_ = s.visits.Acquire(context.Background(), maxVisits)
	s.visits.Release(maxVisits)
	s.diagnoses.wait()
	s.using.Lock()
	defer s.using.Unlock()
}

var (
	errStopping = errors.New("the node is stopping")
	errNotReady = errors.New("it is starting or stopping; its /ready shows the progress")
)

// withSource runs a function that accesses the [Source]. The function must not write to a client, because a slow client
// would then block Close.
func (s *Site) withSource(do func() error) error {
	s.using.RLock()
	defer s.using.RUnlock()
	switch {
	case s.life.Err() != nil:
		return errStopping
	case !s.o.Ready():
		return errNotReady
	}
	return do()
}

// withReadSlot is like withSource, but first acquires one of the maxWorking slots for reading logs.
func (s *Site) withReadSlot(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := await.WithTimeout(ctx, s.life, viewTimeout)
	defer cancel()
	if err := s.working.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.working.Release(1)
	return s.withSource(func() error { return do(ctx) })
}

// withSearchSlot is like withReadSlot, but always leaves one slot free for other views.
func (s *Site) withSearchSlot(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := await.WithTimeout(ctx, s.life, viewTimeout)
	defer cancel()
	if err := s.searching.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.searching.Release(1)
	return s.withReadSlot(ctx, do)
}

// begin sets the common response headers and parses the URL.
func (s *Site) begin(w http.ResponseWriter, r *http.Request) (*view, error) {
	sum := sha256.Sum256([]byte(script))
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; connect-src 'self'; "+
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'; "+
		"script-src 'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'")
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	h.Set("Connection", "close") // idle browsers must not use up the few connections that probes and scrapes share
	v, err := s.newView(r.URL.Query(), s.o.Clock())
	v.visitor = s.visitorOf(r)
	return v, err
}

func (s *Site) newView(address url.Values, now time.Time) (*view, error) {
	q, err := parseQuery(address, now)
	return &view{query: q, source: s.o.Source, cache: &s.cache, memory: s.o.Memory}, err
}

var siteTemplates = NewTemplates()

// sitePage is the data of the template "main". One of its first four fields is set.
type sitePage struct {
	Console *consolePage
	Topic   *TopicPage
	Search  *searchPage
	Failure error

	Form     *timeForm // lets the user correct the parameters that have caused Failure
	Home     string
	Warnings []string
}

// ServePage responds with a view of the console, the search across topics, or the chart of a topic.
func (s *Site) ServePage(w http.ResponseWriter, r *http.Request) {
	v, err := s.begin(w, r)
	if err != nil {
		s.rejectParameters(w, v, err)
		return
	}
	if !needsLogs(v.values) && !v.acrossTopics() {
		s.serveConsole(w, r, v)
		return
	}
	if v.show == showSearch {
		defer s.searches.Add(-1)
		if s.searches.Add(1) > maxSearches {
			s.fail(w, v, http.StatusTooManyRequests, errTooManySearches)
			return
		}
	}
	if v.acrossTopics() {
		s.serveSearchPage(w, r, v)
		return
	}
	s.serveTopic(w, r, v)
}

// rejectParameters shows the form that has sent an invalid parameter again.
func (s *Site) rejectParameters(w http.ResponseWriter, v *view, err error) {
	page := sitePage{Failure: err}
	switch {
	case v.rejectedZone != "": // the header has that form
	case v.show == showSearch && (v.acrossTopics() || needsLogs(v.values)):
		page = sitePage{Search: &searchPage{Find: v.findForms()}}
		page.Search.Find.Failure = err.Error()
	case needsLogs(v.values):
		page.Form = v.timeForm()
		page.Form.At = v.timeFieldValue("at", v.at)
	}
	s.respond(w, v, http.StatusBadRequest, http.StatusText(http.StatusBadRequest), page)
}

func (s *Site) fail(w http.ResponseWriter, v *view, status int, err error) {
	s.respond(w, v, status, http.StatusText(status), sitePage{Failure: err})
}

func (s *Site) respond(w http.ResponseWriter, v *view, status int, title string, page sitePage) {
	page.Home, page.Warnings = v.homeURL(), v.warnings
	text, err := siteTemplates.Render(Document{Title: title, Home: page.Home, Subject: s.o.Subject, Main: page,
		Navigation: v.navigation(page), Zone: v.zoneForm()})
	if err != nil {
		http.Error(w, "the page cannot be rendered: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.WriteHeader(status)
	_, _ = w.Write(text)
}
