//go:build oracle

package relay

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/ledger"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// lostDisk is a node of Kafka's with two log directories and a topic of four partitions with one record each.
type lostDisk struct {
	kafka *oracle.Kafka
	base  string
}

// copyOf copies the first directory, and the second when it is asked for.
func (l lostDisk) copyOf(t *testing.T, second bool) (first, other string) {
	t.Helper()
	to := t.TempDir()
	for _, name := range []string{"first", "second"} {
		if name == "second" && !second {
			continue
		}
		if err := os.CopyFS(filepath.Join(to, name), os.DirFS(filepath.Join(l.base, name))); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(to, "first"), filepath.Join(to, "second")
}

func (l lostDisk) startKafka(t *testing.T, first, dirs string) (*proc.Process, *ledger.Client) {
	t.Helper()
	n := l.kafka.Start(t, oracle.NodeOptions{Dir: first, Properties: map[string]string{"log.dirs": dirs}})
	return n.Process, ledger.Dial(t, n.Addr)
}

func startTidemark(t *testing.T, dirs string, args ...string) (*proc.Process, *ledger.Client) {
	t.Helper()
	p, addr := proc.Serve(t, dirs, 0, args...)
	return p, ledger.Dial(t, addr)
}

// ends lists the log end of each partition, -1 without a leader.
func ends(t *testing.T, c *ledger.Client) string {
	t.Helper()
	out := make([]int64, 4)
	for _, p := range c.Metadata(t, "a")["a"].Partitions {
		if out[p.Partition] = -1; p.Leader >= 0 {
			out[p.Partition] = c.EndOffset(t, "a", p.Partition)
		}
	}
	return fmt.Sprint(out)
}

func produceAll(t *testing.T, c *ledger.Client) {
	t.Helper()
	batch := ledger.Batch{ProducerID: -1,
		Records: []ledger.Record{{Timestamp: time.Now().UnixMilli(), Value: []byte("v")}}}
	encoded, err := batch.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for p := range int32(4) {
		if got, err := c.Produce("a", p, encoded); err != nil || got.Err() != nil {
			t.Fatalf("produce to a-%d: %v, %v", p, err, got.Err())
		}
	}
}

// TestLostDisk takes one of two disks from both brokers. Where it cannot be opened they serve the same partitions.
// Where it is left out of log.dirs Tidemark makes its partitions again, empty, with --accept-lost-logs, and Kafka goes
// on with what that leaves.
func TestLostDisk(t *testing.T) {
	l := lostDisk{kafka: oracle.Get(t, oracle.Version), base: t.TempDir()}
	first, second := filepath.Join(l.base, "first"), filepath.Join(l.base, "second")
	p, c := l.startKafka(t, first, first+","+second)
	c.CreateTopic(t, "a", 4)
	c.WaitLed(t, "a", 4)
	produceAll(t, c)
	p.Stop(t)

	first, second = l.copyOf(t, false)
	if err := os.WriteFile(second, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	below := first + "," + filepath.Join(second, "d")
	p, c = l.startKafka(t, first, below)
	want := ends(t, c)
	p.Stop(t)
	p, c = startTidemark(t, below)
	if got := ends(t, c); got != want || got == "[1 1 1 1]" {
		t.Errorf("without the second disk the logs end at %s, with Kafka at %s", got, want)
	}
	p.Stop(t)

	first, _ = l.copyOf(t, false)
	p, c = startTidemark(t, first)
	if got := ends(t, c); got != want {
		t.Errorf("with the second disk left out the logs end at %s, want %s", got, want)
	}
	p.Stop(t)
	p, c = startTidemark(t, first, "--accept-lost-logs")
	c.WaitLed(t, "a", 4)
	if got, want := ends(t, c), strings.ReplaceAll(want, "-1", "0"); got != want {
		t.Errorf("with the loss accepted the logs end at %s, want %s", got, want)
	}
	produceAll(t, c)
	after := ends(t, c)
	p.Stop(t)
	p, c = l.startKafka(t, first, first)
	c.WaitLed(t, "a", 4)
	if got := ends(t, c); got != after {
		t.Errorf("Kafka goes on with logs that end at %s, want %s", got, after)
	}
	p.Stop(t)
}
