package node

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

// Kind is a program that can run a node: [InProcess], [Binary] or [Kafka].
type Kind interface {
	fmt.Stringer
	launch(t testing.TB, n *Node) run
}

// run is one start of a node.
type run interface {
	// awaitReady returns false if the run ends before it serves.
	awaitReady(t testing.TB) bool
	// terminate asks for a clean shutdown.
	terminate(t testing.TB)
	kill(t testing.TB)
	setPaused(t testing.TB, paused bool)
	exited() <-chan struct{}
	// result is valid once the run has ended, and nil after a clean shutdown.
	result() error
	log() string
}

// last returns nil before the first start.
func (n *Node) last() run {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.runs) == 0 {
		return nil
	}
	return n.runs[len(n.runs)-1]
}

// Launch starts the node without waiting. Launch all controllers of a quorum before waiting for any of them.
func (n *Node) Launch(t testing.TB) {
	t.Helper()
	if n.Running() {
		t.Fatalf("%v is already running", n)
	}
	r := n.Kind.launch(t, n)
	n.paused.Store(false)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.runs = append(n.runs, r)
}

// AwaitReady waits until the node serves.
func (n *Node) AwaitReady(t testing.TB) {
	t.Helper()
	n.check(t, "start", n.awaitStart(t))
}

func (n *Node) awaitStart(t testing.TB) error {
	t.Helper()
	if n.last().awaitReady(t) {
		return nil
	}
	return cmp.Or(n.last().result(), errors.New("the node stopped before it was ready"))
}

// Start starts the node and waits until it serves.
func (n *Node) Start(t testing.TB) {
	t.Helper()
	n.Launch(t)
	n.AwaitReady(t)
}

// StartAs changes the kind of the node, and starts it.
func (n *Node) StartAs(t testing.TB, kind Kind) {
	t.Helper()
	n.Kind = kind
	n.Start(t)
}

// TryStart is [Node.Start] for a start that may fail. The error of a child process includes the end of its output.
func (n *Node) TryStart(t testing.TB) error {
	t.Helper()
	n.Launch(t)
	return n.awaitStart(t)
}

// Stop shuts the node down, and fails the test unless the shutdown is clean.
func (n *Node) Stop(t testing.TB) {
	t.Helper()
	n.check(t, "stop", n.Terminate(t))
}

// Restart stops the node and starts it again.
func (n *Node) Restart(t testing.TB) {
	t.Helper()
	n.Stop(t)
	n.Start(t)
}

// Terminate acts as SIGTERM, and returns the result of [Node.AwaitExit].
func (n *Node) Terminate(t testing.TB) error {
	t.Helper()
	n.last().terminate(t)
	return n.AwaitExit(t)
}

// AwaitExit waits until the node has ended. It returns nil after a clean shutdown.
func (n *Node) AwaitExit(t testing.TB) error {
	t.Helper()
	select {
	case <-n.Exited():
	case <-time.After(proc.Timeout):
		t.Fatalf("%v is still running after %v", n, proc.Timeout)
	}
	return n.last().result()
}

// Kill acts as SIGKILL: connections break at once, and the disk keeps every write. It ignores a node that has ended.
// A simulated disk also syncs those writes, so a later power loss does not affect them.
func (n *Node) Kill(t testing.TB) {
	t.Helper()
	if n.Running() {
		n.last().kill(t)
	}
}

// PowerOff cuts the power of a simulated node, whether it runs or not. Its host is silent until the next start, and
// rng selects the unsynced writes that its disk loses.
func (n *Node) PowerOff(t testing.TB, rng *rand.Rand) {
	t.Helper()
	disk := n.simulatedDisk(t)
	n.Host.PowerOff()
	keep := []float64{0, 0.5, 0.9}[rng.IntN(3)]
	after := disk.CrashClone(rng, keep)
	after.SetClock(n.wallClock)
	n.Kill(t)
	n.FS = after
}

// Pause acts as SIGSTOP. See [simnet.Process.Pause] for the limits of a simulated node.
func (n *Node) Pause(t testing.TB) {
	t.Helper()
	n.setPaused(t, true)
}

// Resume acts as SIGCONT.
func (n *Node) Resume(t testing.TB) {
	t.Helper()
	n.setPaused(t, false)
}

func (n *Node) setPaused(t testing.TB, paused bool) {
	t.Helper()
	if !n.Running() {
		t.Fatalf("%v is not running", n)
	}
	n.last().setPaused(t, paused)
	n.paused.Store(paused)
}

// Running reports whether the node has been launched and has not ended.
func (n *Node) Running() bool { return n.last() != nil && !isClosed(n.Exited()) }

// Paused reports whether a running node is paused.
func (n *Node) Paused() bool { return n.paused.Load() && n.Running() }

// Exited returns a channel that is closed when the last start has ended.
func (n *Node) Exited() <-chan struct{} { return n.last().exited() }

// Log returns the output of the last start.
func (n *Node) Log() string { return n.last().log() }

// History returns the output of all starts.
func (n *Node) History() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var all strings.Builder
	for _, r := range n.runs {
		all.WriteString(r.log())
	}
	return all.String()
}

// AwaitLog waits until the last start has printed all of the texts.
func (n *Node) AwaitLog(t testing.TB, texts ...string) {
	t.Helper()
	for _, text := range texts {
		eventually.True(t, fmt.Sprintf("%v to print %q", n, text), func() bool { return strings.Contains(n.Log(), text) })
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
