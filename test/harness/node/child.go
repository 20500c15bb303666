package node

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// Binary is "tidemark serve" in a child process.
type Binary struct {
	Path    string   // "" for the binary of this tree
	Flags   []string // of serve
	Env     []string // additional variables, as NAME=VALUE
	Wrapper []string // a command that replaces itself with its further arguments, such as prlimit
}

func (Binary) String() string { return "Tidemark" }

var tidemarkReady = regexp.MustCompile(`tidemark is ready on `)

func (Binary) launch(t testing.TB, n *Node) run {
	t.Helper()
	return n.startChild(t, tidemarkReady, n.Command(t))
}

// command returns the command line for arguments of tidemark.
func (k Binary) command(t testing.TB, args ...string) []string {
	t.Helper()
	if k.Path == "" {
		k.Path = proc.Tidemark(t)
	}
	if len(k.Env) == 0 {
		return append([]string{k.Path}, args...)
	}
	return slices.Concat([]string{"env"}, k.Env, []string{k.Path}, args)
}

// Command returns the command line of "tidemark serve" for the node, whatever its kind, with additional flags.
func (n *Node) Command(t testing.TB, flags ...string) []string {
	t.Helper()
	k, _ := n.Kind.(Binary)
	file := WriteProperties(n.owner, n.tidemarkSettings())
	return slices.Concat(k.Wrapper, k.command(t, "serve", "--config", file), k.Flags, flags)
}

// Kafka is Apache Kafka in a JVM. It does not get Tidemark's own settings. If no directory of the node is formatted,
// a start formats them.
type Kafka struct {
	Kafka  *oracle.Kafka // nil for oracle.Version
	HeapMB int           // 0 for 512
	Plain  bool          // use the JVM options of Kafka's scripts, for measurements
}

func (Kafka) String() string { return "Kafka" }

var kafkaReady = regexp.MustCompile(`Kafka Server started|\[KafkaServer id=\d+\] started`)

func (k Kafka) release(t testing.TB) *oracle.Kafka {
	t.Helper()
	if k.Kafka == nil {
		return oracle.Get(t, oracle.Version)
	}
	return k.Kafka
}

func (k Kafka) launch(t testing.TB, n *Node) run {
	t.Helper()
	if n.Settings["process.roles"] != "" && !n.formatted() {
		n.Format(t)
	}
	file := n.ConfigFile(t)
	args := k.release(t).ServerArgs(file, cmp.Or(k.HeapMB, 512))
	if k.Plain {
		args = k.release(t).PlainServerArgs(file)
	}
	r := n.startChild(t, kafkaReady, append([]string{"java"}, args...))
	r.cleanStatus = 128 + int(syscall.SIGTERM)
	if slices.Contains(strings.Split(n.Settings["listeners"], ","), "PLAINTEXT://"+n.Addr) {
		r.metadataAddr = n.Addr
	}
	return r
}

type childRun struct {
	process     *proc.Process
	readyLine   *regexp.Regexp
	cleanStatus int // the exit status after SIGTERM
	// metadataAddr, if set, must also list a broker. Kafka can report its start before its metadata cache has one.
	metadataAddr string
}

func (n *Node) startChild(t testing.TB, readyLine *regexp.Regexp, command []string) *childRun {
	t.Helper()
	if n.Host != nil {
		t.Fatalf("%v is simulated, so it cannot run in a child process", n)
	}
	return &childRun{process: proc.Start(n.owner, n.Name, command[0], command[1:]...), readyLine: readyLine}
}

func (r *childRun) awaitReady(t testing.TB) bool {
	t.Helper()
	ready := func() bool { return r.readyLine.MatchString(r.log()) }
	eventually.True(t, "the start of "+r.process.Name, func() bool { return isClosed(r.exited()) || ready() })
	if r.metadataAddr != "" && ready() {
		oracle.WaitReady(t, r.process, r.metadataAddr)
	}
	return ready()
}

func (r *childRun) result() error {
	if status := r.process.ExitStatus(); status != 0 && status != r.cleanStatus {
		return fmt.Errorf("exit status %d:\n%s", status, proc.Tail(r.log(), 30))
	}
	return nil
}

// setPaused waits until the signal has taken effect, on systems that show this in /proc.
func (r *childRun) setPaused(t testing.TB, paused bool) {
	t.Helper()
	signal := syscall.SIGCONT
	if paused {
		signal = syscall.SIGSTOP
	}
	if err := syscall.Kill(r.process.PID(), signal); err != nil {
		t.Fatalf("signal %s: %v", r.process.Name, err)
	}
	eventually.True(t, "the signal to take effect", func() bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.process.PID()))
		return err != nil || strings.Contains(string(status), "(stopped)") == paused
	})
}

func (r *childRun) terminate(t testing.TB)  { r.process.Stop(t) }
func (r *childRun) kill(t testing.TB)       { r.process.Kill(t) }
func (r *childRun) exited() <-chan struct{} { return r.process.Ended() }
func (r *childRun) log() string             { return r.process.Log() }

// Process returns the child process of the last start, or nil if that had none.
func (n *Node) Process() *proc.Process {
	if r, ok := n.last().(*childRun); ok {
		return r.process
	}
	return nil
}
