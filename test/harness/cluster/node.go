//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// Node is a broker, a controller, or both. A test may change Kind and Settings between two starts.
type Node struct {
	*proc.Process // of the last start
	ID            int32
	Kind          Kind
	Settings      map[string]string // its server.properties
	Dir           string            // log.dirs
	Addr          string            // for clients; network cuts do not affect it
	AdminAddr     string
	Conn          *peer.Conn // to Addr

	VoterAddr      string     // other nodes connect to its controller here
	ControllerAddr string     // that proxy connects here. Without the broker role it is also Addr
	ControllerConn *peer.Conn // to ControllerAddr

	cluster   *Cluster
	proxyAddr string // other nodes connect to its broker here
	innerAddr string // that proxy connects here
	proxies   []*proxy
	runs      []*proc.Process
	frozen    bool
	signalled bool // the test has ended the last process
}

func (c *Cluster) newNode(id int32, kind Kind) *Node {
	n := &Node{ID: id, Kind: kind, Dir: filepath.Join(c.owner.TempDir(), "data"), cluster: c}
	for _, addr := range []*string{&n.Addr, &n.AdminAddr, &n.proxyAddr, &n.innerAddr, &n.VoterAddr, &n.ControllerAddr} {
		*addr = fmt.Sprintf("127.0.0.1:%d", proc.FreePorts(c.owner, 1)[0])
	}
	if c.options.Measured {
		n.proxyAddr, n.VoterAddr = n.innerAddr, n.ControllerAddr
	} else {
		n.proxies = []*proxy{c.newProxy(c.owner, id, toBroker, n.proxyAddr, n.innerAddr),
			c.newProxy(c.owner, id, toController, n.VoterAddr, n.ControllerAddr)}
	}
	return n
}

func (n *Node) String() string { return fmt.Sprintf("%s-%d", n.Kind, n.ID) }

// Format prepares the log directories. A controller of a dynamic quorum learns the voters from the others.
func (n *Node) Format(t testing.TB) {
	t.Helper()
	n.format(t, "--no-initial-controllers")
}

// format uses Kafka's tool if the cluster has a Java node. The flags are for the controllers of a dynamic quorum.
func (n *Node) format(t testing.TB, voterFlags ...string) {
	t.Helper()
	c := n.cluster
	args := append([]string{"format", "-t", oracle.ClusterID, "-c", propertiesFile(t, n.Settings)},
		c.security.formatArgs()...)
	if c.options.Release != "" {
		args = append(args, "--release-version", c.options.Release)
	}
	if c.options.Dynamic && slices.Contains(c.Controllers, n) {
		args = append(args, voterFlags...)
	}
	if pair.Twin() || slices.ContainsFunc(c.Nodes(), func(n *Node) bool { return n.Kind == Java }) {
		c.Kafka.MustTool(t, "kafka-storage", args...)
	} else if r := proc.Run(t, "", proc.Tidemark(t), append([]string{"kafka-storage"}, args...)...); r.Exit != 0 {
		t.Fatalf("cannot format %v: %+v", n, r)
	}
}

// Wipe gives a stopped node an empty disk, and formats it.
func (n *Node) Wipe(t testing.TB) {
	t.Helper()
	must(t, os.RemoveAll(n.Dir))
	n.Format(t)
}

// Become stops the node, and starts a program on its directories.
func (n *Node) Become(t testing.TB, kind Kind) {
	t.Helper()
	n.stopCleanly(t)
	n.Kind = kind
	n.Start(t)
}

func propertiesFile(t testing.TB, settings map[string]string) string {
	t.Helper()
	var text []byte
	for key, value := range settings {
		text = fmt.Appendf(text, "%s=%s\n", key, value)
	}
	path := filepath.Join(t.TempDir(), "server.properties")
	must(t, os.WriteFile(path, text, 0o600))
	return path
}

// Start starts the node and waits until it serves. The flags are for "tidemark serve".
func (n *Node) Start(t testing.TB, flags ...string) {
	t.Helper()
	n.Launch(t, flags...)
	n.WaitReady(t)
}

// Launch is Start without the wait.
func (n *Node) Launch(t testing.TB, flags ...string) {
	t.Helper()
	c := n.cluster
	config := propertiesFile(c.owner, n.Settings)
	program, args := proc.Tidemark(t), append([]string{"serve", "--config", config}, flags...)
	if n.Kind == Java || pair.Twin() {
		program, args = "java", c.Kafka.ServerArgs(config, 384)
		if c.options.Measured {
			args = c.Kafka.PlainServerArgs(config)
		}
	}
	n.Process, n.frozen, n.signalled = proc.Start(c.owner, n.String(), program, args...), false, false
	n.runs = append(n.runs, n.Process)
	c.started(t, n)
	n.connect()
}

func (n *Node) connect() {
	c := n.cluster
	n.Conn = c.security.dialer().To(n.Addr, proc.Patience)
	n.ControllerConn = c.security.dialer().To(n.ControllerAddr, proc.Patience)
	c.owner.Cleanup(n.Conn.Close)
	c.owner.Cleanup(n.ControllerConn.Close)
}

// WaitReady waits until a broker lists itself as live, or until a controller listens.
func (n *Node) WaitReady(t testing.TB) {
	t.Helper()
	if !slices.Contains(n.cluster.Brokers, n) {
		n.WaitListening(t, n.Addr)
		return
	}
	retry(t, n.String()+" to serve", func(ctx context.Context) error {
		if !n.Running() {
			t.Fatalf("%v has ended:\n%s", n, proc.Tail(n.Log(), 30))
		}
		m, err := n.Metadata(ctx)
		if err == nil && !slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool {
			return b.NodeID == n.ID
		}) {
			return errors.New("it is fenced")
		}
		return err
	})
}

// Running reports whether the node's process exists.
func (n *Node) Running() bool {
	if n.Process == nil {
		return false
	}
	select {
	case <-n.Ended():
		return false
	default:
		return true
	}
}

func (n *Node) awake() bool { return n.Running() && !n.frozen }

// Kill sends SIGKILL and waits for the end.
func (n *Node) Kill(t testing.TB) {
	t.Helper()
	n.signalled = n.signalled || n.Running()
	n.Process.Kill(t)
	n.frozen = false
}

// Stop sends SIGTERM and returns the exit status.
func (n *Node) Stop(t testing.TB) int {
	t.Helper()
	n.signalled = n.signalled || n.Running()
	return n.Process.Stop(t)
}

// Freeze sends SIGSTOP.
func (n *Node) Freeze(t testing.TB) { n.setFrozen(t, true, syscall.SIGSTOP) }

// Thaw sends SIGCONT.
func (n *Node) Thaw(t testing.TB) { n.setFrozen(t, false, syscall.SIGCONT) }

func (n *Node) setFrozen(t testing.TB, frozen bool, s syscall.Signal) {
	t.Helper()
	if !n.Running() {
		t.Fatalf("%v has ended:\n%s", n, proc.Tail(n.History(), 30))
	}
	must(t, syscall.Kill(n.PID(), s))
	n.frozen = frozen
	retry(t, "the signal to take effect", func(context.Context) error {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
		if err == nil && strings.Contains(string(status), "(stopped)") != frozen {
			return errors.New("the state is unchanged")
		}
		return err
	})
}

// awaitOutput waits until the last start has printed all of the texts.
func (n *Node) awaitOutput(t testing.TB, texts ...string) {
	t.Helper()
	for _, text := range texts {
		retry(t, fmt.Sprintf("%v to print %q", n, text), func(context.Context) error {
			if output := n.Log(); !strings.Contains(output, text) {
				return errors.New(proc.Tail(output, 30))
			}
			return nil
		})
	}
}

// History returns the output of all the node's starts.
func (n *Node) History() string {
	var all strings.Builder
	for _, p := range n.runs {
		all.WriteString(p.Log())
	}
	return all.String()
}

// Metadata returns the broker's own view of the live brokers and of some topics.
func (n *Node) Metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req.RequestWith(ctx, n.Conn)
}
