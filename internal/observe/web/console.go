package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/why"
)

// Cluster provides the data for the console. Its methods also work while the node is not ready.
type Cluster interface {
	// Survey collects the state of all nodes.
	Survey(ctx context.Context, scope survey.Scope) *survey.Cluster
	// Explain runs a diagnosis. It reads logs, so it may be slow.
	Explain(ctx context.Context, q why.Question) (*why.Report, error)
	// Configs asks a broker for the configs of a topic.
	Configs(ctx context.Context, broker int32, topic string) ([]Config, error)
}

// The values of the parameter "view".
const (
	viewNodes      = "nodes"
	viewSearch     = "search"
	viewTopics     = "topics"
	viewGroups     = "groups"     // all groups, or those that read the selected topic
	viewPartitions = "partitions" // requires a topic
	viewConfigs    = "configs"    // requires a topic
)

// needsLogs reports whether a URL selects the chart of a topic, which only a broker with its replicas can draw. All
// other views but the search belong to the console, which needs only a survey.
func needsLogs(address url.Values) bool {
	return address.Get("topic") != "" && address.Get("view") == ""
}

// maxVisits limits concurrent console requests. They do not count towards maxWorking, so that a long search cannot
// block the pages that show an outage.
const maxVisits = 4

// console builds the cluster status pages from one survey of the nodes.
type console struct {
	*view
	*survey.Cluster
	site *Site
}

// consolePage is the data of the template "console.html". Exactly one of its pointer fields is set.
type consolePage struct {
	Title        clientName
	Lead         []string
	Tabs         []tab
	MissingNodes missingNodes
	section      string

	Front      *FrontPage
	Nodes      *nodesPage
	Topics     *topicList
	Groups     *groupList
	Group      *groupPage
	Partitions *table[replicaRow]
	Configs    *configsPage
}

var (
	errNoSuch     = errors.New("the cluster has no such")
	errNoMetadata = errors.New("this node has no metadata yet; reload, or open the web UI of another node")
)

func (s *Site) serveConsole(w http.ResponseWriter, r *http.Request, v *view) {
	switch page, err := s.visit(r.Context(), v); {
	case errors.Is(err, errNoSuch):
		s.fail(w, v, http.StatusNotFound, err)
	case err != nil:
		s.fail(w, v, http.StatusServiceUnavailable, err)
	default:
		s.respond(w, v, http.StatusOK, page.Title.Text, sitePage{Console: page})
	}
}

// visit builds a console page. It must not write to the client, because a slow client would then block Close.
func (s *Site) visit(ctx context.Context, v *view) (*consolePage, error) {
	ctx, cancel := await.WithTimeout(ctx, s.life, viewTimeout)
	defer cancel()
	if err := s.visits.Acquire(ctx, 1); err == nil {
		defer s.visits.Release(1)
	}
	if s.life.Err() != nil {
		return nil, errors.New("this node is stopping; open the web UI of another node")
	}
	if ctx.Err() != nil {
		return nil, errors.New("too many requests are waiting; reload to try again")
	}
	c := &console{v, s.o.Cluster.Survey(ctx, v.surveyScope()), s}
	page, err := c.page(ctx)
	if err == nil {
		page.MissingNodes = c.missingNodes()
	}
	return page, err
}

// surveyScope omits the lags that a console page does not show, because measuring them reads the logs.
func (v *view) surveyScope() survey.Scope {
	scope := survey.Scope{Group: v.values.Get("group"), Topic: v.topic}
	isGroupPage := v.topic == "" && (scope.Group != "" || v.values.Has(digestKey))
	scope.NoLags = !isGroupPage && slices.Contains([]string{viewNodes, viewPartitions, viewConfigs}, v.values.Get("view"))
	return scope
}

func (c *console) page(ctx context.Context) (*consolePage, error) {
	switch name := c.values.Get("view"); {
	case c.topic != "":
		return c.topicTab(ctx, name)
	case c.values.Get("group") != "" || c.values.Has(digestKey):
		return c.groupPage(ctx)
	case name == "":
		return &consolePage{Title: newClientName("Overview"), Lead: c.lead(), Front: c.frontPage(ctx)}, nil
	case name == viewNodes:
		return &consolePage{Title: newClientName("Nodes"), Lead: c.lead(), section: name, Nodes: c.nodesPage()}, nil
	case name == viewTopics:
		return &consolePage{Title: newClientName("Topics"), Lead: c.lead(), section: name,
			Topics: c.topicList(c.topicSummaries(), 0)}, nil
	case name == viewGroups:
		return &consolePage{Title: newClientName("Groups"), Lead: c.lead(), section: name,
			Groups: c.groupList(c.groupSummaries(""))}, nil
	default:
		return nil, fmt.Errorf("%w view: %q", errNoSuch, name)
	}
}

func (c *console) lead() []string {
	return []string{numFmt.Count(int64(len(c.Nodes)), "node"), numFmt.Count(int64(c.Image.NumTopics()), "topic"),
		numFmt.Count(int64(c.Image.NumPartitions()), "partition"), "as of " + c.format(c.AtMs, time.TimeOnly+" MST")}
}

func (c *console) topicTab(ctx context.Context, name string) (*consolePage, error) {
	topic := c.Image.Topic(c.topic)
	if topic == nil && c.lacksMetadata() {
		return nil, errNoMetadata
	}
	if topic == nil {
		return nil, fmt.Errorf("%w topic: %q", errNoSuch, c.topic)
	}
	facts := c.summarizeTopic(topic)
	page := &consolePage{Title: clientName{Text: topic.Name}, Lead: c.topicLead(facts), section: viewTopics,
		Tabs: c.topicTabs(facts.isSmall())}
	switch name {
	case viewPartitions:
		page.Partitions = c.replicaTable(topic)
	case viewGroups:
		page.Groups = c.groupList(c.groupSummaries(topic.Name))
	case viewConfigs:
		page.Configs = c.configsPage(ctx, topic)
	default:
		return nil, fmt.Errorf("%w topic view: %q", errNoSuch, name)
	}
	return page, nil
}

func (c *console) lacksMetadata() bool { return c.Image.MetadataVersion() == 0 }

func (c *console) readOnly() bool {
	self := c.Node(c.Self)
	return self != nil && self.ReadOnly
}

// ago formats a time relative to the survey. It returns "" for 0, which means "none" in a survey.
func (c *console) ago(ms int64) string {
	switch age := c.AtMs - ms; {
	case ms <= 0:
		return ""
	case age < -time.Minute.Milliseconds():
		return "in " + numFmt.Span(-age)
	case age < time.Second.Milliseconds():
		return "just now"
	default:
		return numFmt.Span(age) + " ago"
	}
}

// tag is a short status label. Tone is a CSS class, and carries no information that Text does not.
type tag struct{ Text, Tone string }

// Tag tones. All except toneGood are also finding severities.
const (
	toneGood    = "good"
	toneNote    = why.Note
	toneWarning = why.Warning
	toneError   = why.Error
)
