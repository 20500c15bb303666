// Package connectcheck diagnoses a Kafka or Tidemark cluster from the client's side. It follows a client's path to the
// bootstrap servers and then to every advertised address, and explains the first step that fails on each. It then
// surveys the cluster over the working connections, for the rules of package why.
//
// It sends only standard requests that change nothing. That excludes FindCoordinator, which creates __consumer_offsets.
// Credentials are sent only with the configured security protocol; see [checker.detect].
//
// The seed is the connection to the first bootstrap server that works. It supplies the metadata, and all other
// connections are compared with it.
package connectcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/network"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/observe/why"
)

// A client has no history, so slow-consumer, stuck-offset and streams-not-ready need --for. A missing permission does
// not change the exit status, unless it hides the given --group or --topic, or a topic to which that group subscribes.
// The check tests only the listener of the first working bootstrap server.

// DefaultTimeout is the default of [Options.Timeout].
const DefaultTimeout = 5 * time.Second

const numFmt = human.SentenceStyle

// Options describe a client.
type Options struct {
	Bootstrap string // the value of bootstrap.servers
	ClientID  string
	Security  cli.Security
	Network   network.Network
	Now       func() time.Time
	// Timeout limits each step of connecting.
	Timeout time.Duration
	// Watch is how long to measure the progress of lagging groups. With 0, their offsets are read once.
	Watch time.Duration
	// Progress is called at the start of each phase.
	Progress func(phase string)
}

// checker holds the state of one diagnosis.
type checker struct {
	Options
	question why.Question
	seed     *connection // to the first bootstrap server that works
	cluster  *clusterMetadata
	brokers  map[int32]*connection // the brokers that can be queried
	dialed   map[int32]bool        // the brokers whose address was tried, and that have been in service since
	problems []*problem
	stale    atomic.Bool // a request has failed with a retriable error, as after a leader change

	allowController bool // a node is connecting to a controller

	mu     sync.Mutex // guards the fields below during concurrent phases
	view   why.ClientView
	opened []*connection
}

// Diagnose answers a question with what a client can see. A failure to connect is a finding, not an error.
func Diagnose(ctx context.Context, o Options, q why.Question) (*why.Report, error) {
	c := &checker{Options: o, question: q, brokers: map[int32]*connection{}, dialed: map[int32]bool{}}
	defer c.close()
	c.Progress("connecting to the bootstrap servers")
	c.checkBootstrap(ctx)
	if c.seed == nil {
		c.notChecked("the advertised addresses, partitions and groups, because no bootstrap server could be used")
	} else {
		c.view.Bootstrap, c.view.Secured = c.seed.String(), c.Security.Protocol != plaintext
		var err error
		if c.cluster, err = c.readMetadata(ctx); err != nil {
			c.incomplete("the topics were not examined: %v", err)
		}
		c.Progress("connecting to " + numFmt.Count(int64(len(c.seed.metadata.Brokers)), "broker"))
		c.checkAdvertised(ctx)
		c.Progress("examining partitions and groups")
		c.survey(ctx)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.view.Findings = findingsOf(c.problems)
	slices.Sort(c.view.Gaps)
	c.view.Gaps = slices.Compact(c.view.Gaps)
	return why.DiagnoseClient(c.view, q)
}

func (c *checker) close() {
	for _, conn := range c.opened {
		conn.peer.Close()
	}
}

// report adds a problem, unless it is nil.
func (c *checker) report(p *problem) {
	if p != nil {
		c.problems = append(c.problems, p)
	}
}

// notChecked records an omission that the user's permissions or a finding explain.
func (c *checker) notChecked(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	text := printable.Line("Not checked: " + fmt.Sprintf(format, args...) + ".")
	if !slices.Contains(c.view.Limits, text) {
		c.view.Limits = append(c.view.Limits, text)
	}
}

// incomplete records something that should have been examined but could not be.
func (c *checker) incomplete(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view.Gaps = append(c.view.Gaps, printable.Line(fmt.Sprintf(format, args...)))
}

// sampleFailed records a gap in a sample, which another attempt may close; see [checker.sampleWithRetries].
func (c *checker) sampleFailed(err error, format string, args ...any) {
	c.incomplete("%s: %v", fmt.Sprintf(format, args...), err)
	if kerr.IsRetriable(err) {
		c.stale.Store(true)
	}
}

// concurrently applies f to all items at once, and returns the results in the same order.
func concurrently[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	var running sync.WaitGroup
	for i, item := range items {
		running.Go(func() { results[i] = f(item) })
	}
	running.Wait()
	return results
}

// listOf returns the sorted, distinct items as a phrase.
func listOf[T cmp.Ordered](items []T) string {
	var names []string
	for _, item := range slices.Compact(slices.Sorted(slices.Values(items))) {
		names = append(names, fmt.Sprint(item))
	}
	return human.ListFirst(names, 5)
}

func brokerList(ids []int32) string {
	if len(ids) == 1 {
		return "broker " + listOf(ids)
	}
	return "brokers " + listOf(ids)
}
