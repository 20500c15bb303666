package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// Node is a broker, a controller, or both. A test may change Program, Binary, Configure and Settings between two
// starts.
//
// Network partitions do not affect the test's own connections. Without the broker role, Addr equals ControllerAddr.
type Node struct {
	*node.Node
	Cluster *Cluster
	ID      int32
	Program Program
	Binary  string // path of another Tidemark build; empty for the current one
	// Configure changes the options of Tidemark. If it is set, the node runs inside the test process.
	Configure func(*broker.Options)

	Conn           *peer.Conn      // to Addr
	ControllerConn *peer.Conn      // to ControllerAddr
	VoterAddr      string          // other nodes connect to its controller here
	Processes      []*proc.Process // one for each start

	proxyAddr string   // other nodes connect to its broker here
	innerAddr string   // its broker listens for them here
	signalled bool     // the test has ended the last process
	impaired  bool     // it runs, but a fault may keep it from responding or from following the metadata
	damaged   []string // the files that damageOneOf has changed
}

func (c *Cluster) newNode(id int32, program Program) *Node {
	n := &Node{ID: id, Program: program, Cluster: c}
	c.env.place(n)
	n.Name, n.LogLines = fmt.Sprint("node", id), 0 // Cluster.Report shows the logs
	return n
}

func (n *Node) isBroker() bool { return slices.Contains(n.Cluster.Brokers, n) }

func (n *Node) isController() bool { return slices.Contains(n.Cluster.Controllers, n) }

func (n *Node) runsJava() bool { return n.Program == Java || pair.Twin() && !n.Cluster.Simulated() }

func (n *Node) String() string { return fmt.Sprintf("%s-%d", n.Program, n.ID) }

// Format prepares the log directories. A controller of a dynamic quorum learns the voters from the others.
func (n *Node) Format(t testing.TB) {
	t.Helper()
	n.FormatFor(t, oracle.ClusterID)
}

// FormatFor is Format with another cluster id than the usual one.
func (n *Node) FormatFor(t testing.TB, clusterID string) {
	t.Helper()
	n.format(t, clusterID, "--no-initial-controllers")
}

// format passes voterFlags only for the controllers of a dynamic quorum.
func (n *Node) format(t testing.TB, clusterID string, voterFlags ...string) {
	t.Helper()
	c := n.Cluster
	args := append([]string{"format", "--cluster-id=" + clusterID},
		c.security.formatArgs()...)
	if c.Options.Release != "" {
		args = append(args, "--release-version", c.Options.Release)
	}
	if c.Options.Dynamic && n.isController() {
		args = append(args, voterFlags...)
	}
	c.env.onRealDisk(t, n, func(config string) {
		if r := c.tool(t, "kafka-storage", append(args, "--config", config)...); r.Exit != 0 {
			t.Fatalf("cannot format %v: %+v", n, r)
		}
	})
}

// Wipe gives a stopped node an empty disk, and formats it.
func (n *Node) Wipe(t testing.TB) {
	t.Helper()
	n.Node.Wipe(t)
	n.Format(t)
}

// RestartAs stops the node, and starts a program on its directories.
func (n *Node) RestartAs(t testing.TB, program Program) {
	t.Helper()
	n.Stop(t)
	n.Program = program
	n.Start(t)
}

// Start starts the node and waits until it serves. The flags are for "tidemark serve".
func (n *Node) Start(t testing.TB, flags ...string) {
	t.Helper()
	n.Launch(t, flags...)
	n.AwaitReady(t)
}

// Launch is Start without the wait.
func (n *Node) Launch(t testing.TB, flags ...string) {
	t.Helper()
	n.Kind, n.signalled = n.kind(t, flags), false
	n.Node.Launch(t)
	if p := n.Process(); p != nil {
		n.Processes = append(n.Processes, p)
	}
	n.Cluster.env.started(t, n)
	n.connect()
}

func (n *Node) kind(t testing.TB, flags []string) node.Kind {
	t.Helper()
	c := n.Cluster
	switch {
	case n.runsJava():
		return node.Kafka{Kafka: c.Kafka(t), HeapMB: 384, Plain: c.Options.Measured}
	case !c.Simulated() && n.Configure == nil:
		return node.Binary{Path: n.Binary, Flags: flags}
	}
	const acceptLostLogs = "--accept-lost-logs"
	if others := without(flags, acceptLostLogs); len(others) > 0 {
		t.Fatalf("%v runs inside the test, and cannot take the flags %q", n, others)
	}
	configure := n.Configure
	return node.InProcess{Configure: func(o *broker.Options) {
		o.AcceptLostLogs = slices.Contains(flags, acceptLostLogs)
		if configure != nil {
			configure(o)
		}
	}}
}

func (n *Node) connect() {
	c := n.Cluster
	n.Conn = c.Dial(n.Addr, proc.Timeout)
	n.ControllerConn = c.Dial(n.ControllerAddr, proc.Timeout)
	c.owner.Cleanup(n.Conn.Close)
	c.owner.Cleanup(n.ControllerConn.Close)
}

// AwaitReady waits until a broker lists itself as live, or until a controller listens.
func (n *Node) AwaitReady(t testing.TB) {
	t.Helper()
	if !n.isBroker() {
		n.AwaitListening(t, n.Addr)
		return
	}
	Retry(t, n.String()+" to serve", func(ctx context.Context) error {
		n.wantRunning(t)
		m, err := n.Metadata(ctx)
		if err == nil && !slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool {
			return b.NodeID == n.ID
		}) {
			return errors.New("it is fenced")
		}
		return err
	})
}

// AwaitListening waits until one of the node's ports accepts connections.
func (n *Node) AwaitListening(t testing.TB, addr string) {
	t.Helper()
	Retry(t, n.String()+" to listen", func(ctx context.Context) error {
		n.wantRunning(t)
		conn, err := n.Network.DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (n *Node) wantRunning(t testing.TB) {
	t.Helper()
	if !n.Running() {
		t.Fatalf("%v has ended by itself:\n%s", n, proc.Tail(n.Log(), 30))
	}
}

func (n *Node) responsive() bool { return n.Running() && !n.Paused() && !n.impaired }

// Kill ends the node as SIGKILL does.
func (n *Node) Kill(t testing.TB) {
	t.Helper()
	n.signalled = n.signalled || n.Running()
	n.Node.Kill(t)
}

// PowerOff ends a simulated node without closing its connections. It loses a random part of its unsynced writes.
func (n *Node) PowerOff(t testing.TB, rng *rand.Rand) {
	t.Helper()
	n.signalled = n.signalled || n.Running()
	n.Cluster.compactsUnevenly = true // the repair of a torn write rolls the active segment
	n.Node.PowerOff(t, rng)
}

// Stop shuts the node down, and fails the test unless that succeeds.
func (n *Node) Stop(t testing.TB) {
	t.Helper()
	n.wantRunning(t)
	n.signalled = true
	n.Node.Stop(t)
}

// Get requests a page from the admin port.
func (n *Node) Get(ctx context.Context, path string) (status int, body string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.AdminAddr+path, nil)
	if err != nil {
		return 0, "", err
	}
	if file := n.Settings["tidemark.admin.token.file"]; file != "" {
		token, err := os.ReadFile(file)
		if err != nil {
			return 0, "", err
		}
		req.Header.Set("Authorization", "Bearer "+string(token))
	}
	client := http.Client{Transport: &http.Transport{DialContext: n.Network.DialContext, DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

// AwaitPage waits until a page of the admin port has a status and contains all of the texts.
func (n *Node) AwaitPage(t testing.TB, path string, wantStatus int, texts ...string) {
	t.Helper()
	Retry(t, fmt.Sprintf("%s of %v", path, n), func(ctx context.Context) error {
		status, body, err := n.Get(ctx, path)
		if err == nil && status != wantStatus {
			err = fmt.Errorf("status %d: %s", status, body)
		}
		return cmp.Or(err, ContainsAll(body, texts...))
	})
}

// Metadata returns the broker's own view of the live brokers and of some topics.
func (n *Node) Metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req.RequestWith(ctx, n.Conn)
}

// FirstMetadata asks a broker for a topic until it responds.
func (n *Node) FirstMetadata(ctx context.Context, topic string) <-chan *kmsg.MetadataResponse {
	first := make(chan *kmsg.MetadataResponse, 1)
	go func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if result, err := n.Metadata(ctx, topic); err == nil {
				first <- result
				return
			}
		}
	}()
	return first
}
