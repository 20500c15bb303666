// Package pair runs the two brokers that a test compares: Tidemark, and a live or recorded Kafka.
package pair

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"tidemark/internal/broker"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/recording"
	"tidemark/test/harness/simnet"
	"tidemark/vfs"
)

// Twin reports whether TIDEMARK_TWIN is set, which replaces Tidemark with a second Kafka in a live run. That checks the
// tests themselves, because two Kafkas should pass every comparison.
func Twin() bool { return recording.Live && os.Getenv("TIDEMARK_TWIN") != "" }

// Pair is Kafka and Tidemark in a test that can be replayed.
//
// In a live run both are processes. In a replay there is only a recording of Kafka, and Tidemark runs in a synctest
// bubble whose clock starts at the time of the recording.
type Pair struct {
	*recording.Recording
	Kafka, Tidemark *Broker // set by Start

	t       *testing.T // owns the brokers and the recorded values
	version string
	network *simnet.Network // nil in a live run
	paused  bool            // see LiveOnly
}

// Run runs a test with a pair that is not started yet. The test must use [Subtest] instead of t.Run.
//
// TIDEMARK_KAFKA selects another release of Kafka for a live run.
func Run(t *testing.T, test func(*testing.T, *Pair)) {
	t.Helper()
	RunVersion(t, cmp.Or(os.Getenv("TIDEMARK_KAFKA"), oracle.Version), test)
}

// RunVersion is [Run] with another version of Kafka.
func RunVersion(t *testing.T, version string, test func(*testing.T, *Pair)) {
	t.Helper()
	rec := recording.OpenVersion(t, version)
	run := func(t *testing.T, network *simnet.Network) {
		p := &Pair{Recording: rec, t: t, version: version, network: network}
		p.SyncClock()
		test(t, p)
	}
	if recording.Live {
		run(t, nil)
	} else {
		simnet.Run(t, run)
	}
}

// KafkaBefore reports whether the pair's Kafka is older than a release, such as "4.4".
func (p *Pair) KafkaBefore(release string) bool { return oracle.Before(p.version, release) }

// Subtest is t.Run in a live run. A bubble allows no subtests, so a replay runs the function as a part of t.
func Subtest(t *testing.T, name string, test func(*testing.T)) (passed bool) {
	t.Helper()
	if recording.Live {
		return t.Run(name, test)
	}
	t.Log("--- " + name)
	test(t)
	return !t.Failed()
}

// Start starts both brokers on empty directories. Kafka ignores the settings that begin with "tidemark.".
func (p *Pair) Start(settings map[string]string) {
	p.t.Helper()
	p.Kafka = &Broker{Name: "Kafka", pair: p, recorded: true}
	p.Tidemark = &Broker{Name: "Tidemark", pair: p}
	if recording.Live {
		p.Kafka.Node, p.Tidemark.Node = newNodes(p.t, p.version, settings)
		if Twin() {
			p.Tidemark.Name = "Kafka"
		}
	} else {
		// Responses and quotas contain addresses, so the broker and its clients use the loopback address, as Kafka did.
		host := p.network.Host("tidemark")
		n := node.Simulated(p.t, host)
		n.Addr, n.Network = "127.0.0.1:9092", host.NewProcess()
		n.Kind = node.InProcess{Configure: func(o *broker.Options) { o.FS = sizedDisk{o.FS.(*vfs.Mem)} }}
		p.Tidemark.Node = standalone(n, settings)
	}
	// The key makes a recording with other settings outdated.
	Observe(p.Kafka, fmt.Sprint("settings ", settings), func() bool { return true })
	p.Kafka.Start(p.t)
	p.Tidemark.Start(p.t)
}

// SimulatedDiskBytes is the size of Tidemark's disk in a replay.
const SimulatedDiskBytes = 1 << 40

// sizedDisk is a disk in memory that reports its size, as a real one does.
type sizedDisk struct{ *vfs.Mem }

func (sizedDisk) TotalBytes(string) (int64, bool, error) { return SimulatedDiskBytes, true, nil }
func (sizedDisk) FreeBytes(string) (int64, bool, error)  { return SimulatedDiskBytes / 2, true, nil }

// newNodes returns the two processes of a live run, not started yet.
func newNodes(t testing.TB, version string, settings map[string]string) (kafka, tidemark *node.Node) {
	t.Helper()
	newKafka := func() *node.Node {
		return node.New(t, node.Kafka{Kafka: oracle.Get(t, version)}, node.Quick, settings)
	}
	if Twin() {
		return newKafka(), newKafka()
	}
	return newKafka(), standalone(node.New(t, node.Binary{}), settings)
}

// standalone configures Tidemark as "tidemark serve --data --listen" does, without a controller listener.
func standalone(n *node.Node, settings map[string]string) *node.Node {
	n.Settings = map[string]string{"log.dirs": n.Dir(), "listeners": "PLAINTEXT://" + n.Addr,
		"tidemark.admin.listener": ""}
	maps.Copy(n.Settings, settings)
	return n
}

// SyncClock returns the time of this call in the live run. A replay advances the simulated clock to it.
func (p *Pair) SyncClock() time.Time {
	p.t.Helper()
	now := p.Now(p.t)
	time.Sleep(time.Until(now))
	return now
}

// LiveOnly calls f in a live run and records nothing meanwhile. It suits waits for Kafka, and checks of Kafka alone.
func (p *Pair) LiveOnly(f func()) {
	if recording.Live {
		defer func(before bool) { p.paused = before }(p.paused)
		p.paused = true
		f()
	}
}

// SwapDirectories gives each of the stopped brokers the log directory of the other.
//
// In a replay Tidemark gets a recorded copy of Kafka's directory. Kafka's later responses come from the directory that
// Tidemark wrote in the live run, so only a live run shows that Kafka can read what the current code writes.
func (p *Pair) SwapDirectories(t testing.TB) {
	t.Helper()
	files := Observe(p.Kafka, "log directory", func() recording.Directory {
		return recording.ReadDirectory(t, p.Kafka.Dir)
	})
	if recording.Live {
		p.Kafka.Node.Settings["log.dirs"], p.Tidemark.Node.Settings["log.dirs"] = p.Tidemark.Dir, p.Kafka.Dir
	} else {
		files.Restore(t, p.Tidemark.Node.FS, p.Tidemark.Dir)
	}
	p.SyncClock() // the files must not be from the future
}
