package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/tooltest"
	"tidemark/internal/base/await"
	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/proc"
)

// replayWorkload runs "log replay" from another workload's topic to its own. Some runs are killed, and some overlap.
// What the source's consumer has read is the reference.
type replayWorkload struct {
	*Workload
	source  *Workload
	rng     *rand.Rand
	catchUp bool // otherwise each replay that has succeeded is followed by one with another name for --again
	// overlaps lets two runs start at about the same time. If one then saves its plan after the other has written, the
	// replay refuses to continue, as its guide says. That sets refused.
	overlaps, refused bool

	// finished has the number of records in each partition, for each name of --again. With catchUp, it has one element.
	finished [][]int
	required []int // what the consumer had read before the first run that can have chosen the current end offsets
}

// The replay leaves out the records whose keys end with the digit 7.
const replayedKeys = "[^7]$"

// StartReplays adds runs of "log replay" to the workloads of a simulated cluster.
func (r *FaultRun) StartReplays(catchUp bool) {
	c, topic := r.Cluster, r.Topic+"-replayed"
	c.CreateTopic(r.t, topic, map[string]string{"min.insync.replicas": "2", "segment.ms": c.interval(2 * time.Second)},
		c.spreadAssignment()...)
	w := &replayWorkload{Workload: c.NewWorkload(r.t, topic), source: r.Workload, catchUp: catchUp,
		overlaps: r.rng.IntN(2) == 0, rng: rand.New(rand.NewPCG(r.rng.Uint64(), 0))}
	w.repeat("replay", 0, w.step, func() {})
	w.AwaitProgress(r.t)
	r.replays = w
}

// selected returns the keys that the replay selects among those that the consumer has read, by partition.
func (w *replayWorkload) selected() [][]string {
	keys := make([][]string, w.source.partitions)
	w.source.locked(func() {
		for _, at := range w.source.consumed[plainConsumer] {
			if !strings.HasSuffix(at.key, "7") {
				keys[at.partition] = append(keys[at.partition], at.key)
			}
		}
	})
	return keys
}

// step starts one or two runs. If one of them succeeds, the target must be complete without any further run.
func (w *replayWorkload) step() error {
	if w.required == nil || w.catchUp {
		w.required = nil
		for _, keys := range w.selected() {
			w.required = append(w.required, len(keys))
		}
	}
	results := make([]proc.Result, 1)
	if w.overlaps && w.rng.IntN(2) == 0 {
		results = make([]proc.Result, 2)
	}
	var running sync.WaitGroup
	for i := range results {
		rng := rand.New(rand.NewPCG(w.rng.Uint64(), 0))
		running.Go(func() { results[i] = w.run(rng) })
		await.Sleep(w.ctx, time.Duration(w.rng.Int64N(int64(2*time.Second))))
	}
	running.Wait()
	for _, r := range results {
		if w.overlaps && strings.Contains(r.Stderr, "a simultaneous run that had another plan") {
			w.refused = true
			return nil
		}
		if strings.Contains(r.Stderr, "exactly once") { // its advice would lead to duplicates
			w.reportViolation("the replay has given up, although no record was lost: %+v", r)
		}
	}
	i := slices.IndexFunc(results, func(r proc.Result) bool { return r.Exit == 0 })
	if i < 0 {
		return fmt.Errorf("%+v", results)
	}
	if err := w.checkSuccess(results[i]); err != nil {
		w.reportViolation("the replay has exited with 0, but %v: %+v", err, results[i])
	}
	return nil
}

func (w *replayWorkload) run(rng *rand.Rand) proc.Result {
	const mostWrites = 150 // a run that is not disturbed needs fewer
	var addresses []string
	for _, e := range *w.Cluster.endpoints.Load() {
		addresses = append(addresses, e.addr)
	}
	rng.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	mode := fmt.Sprint("--again=", len(w.finished))
	if w.catchUp {
		mode = "--catch-up"
	}
	ctx, kill := context.WithCancel(context.Background())
	defer kill()
	p := &toolProcess{cluster: w.Cluster, ctx: ctx, kill: kill, delay: time.Duration(rng.Int64N(int64(time.Second / 10)))}
	if rng.IntN(3) == 0 {
		p.writesLeft.Store(1 + rng.Int64N(mostWrites))
	}
	var stdout, stderr toolOutput
	exit := tooltest.Run(ctx, &tooltest.Env{Stdout: &stdout, Stderr: &stderr, Now: time.Now,
		ClientOptions: append(w.Cluster.connectionOptions(AdminUser), kgo.Dialer(p.dial))},
		"log", "replay", "--bootstrap-server", strings.Join(addresses, ","), "--topic", w.source.Topic,
		"--key", replayedKeys, "--as", w.Topic, mode, "--apply", "--json")
	return proc.Result{Stdout: stdout.String(), Stderr: stderr.String(), Exit: exit}
}

func (w *replayWorkload) checkSuccess(r proc.Result) error {
	counts := w.required
	if w.catchUp {
		w.finished = nil
	} else {
		counts = make([]int, w.source.partitions)
		for line := range strings.Lines(r.Stdout) {
			var result struct {
				Type               string
				Partition, Records int
			}
			if err := json.Unmarshal([]byte(line), &result); err != nil {
				return err
			}
			if result.Type == "source" {
				counts[result.Partition] = result.Records
			}
		}
	}
	required := w.required
	w.finished, w.required = append(w.finished, counts), nil
	for id, count := range counts {
		if count < required[id] {
			return fmt.Errorf("it has selected %d records of partition %d, which had %d", count, id, required[id])
		}
		total := 0
		for _, counts := range w.finished {
			total += counts[id]
		}
		if err := w.awaitEnd(int32(id), int64(total)); err != nil {
			return err
		}
	}
	return nil
}

// awaitEnd waits until a broker shows that the target has a number of records. A fault can delay that.
func (w *replayWorkload) awaitEnd(partition int32, want int64) (err error) {
	const latest = -1
	brokers := w.Cluster.rotate(2 * time.Second)
	defer brokers.close()
	for began := time.Now(); time.Since(began) < proc.Timeout; time.Sleep(100 * time.Millisecond) {
		err = brokers.try(func(conn *peer.Conn, _ int32) error {
			end, err := Reader{conn, w.Topic, partition}.Lookup(context.Background(), latest)
			if err == nil && end.Offset < want {
				err = fmt.Errorf("partition %d of the target has %d records instead of %d", partition, end.Offset, want)
			}
			return err
		})
		if err == nil {
			return nil
		}
	}
	return err
}

// verify finishes the last replay, and compares each replica of the target with the selected records. The source's
// workload must still be running.
func (w *replayWorkload) verify(t testing.TB) {
	t.Helper()
	w.stop()
	Retry(t, "the last replay", func(context.Context) error { return w.step() })
	if len(w.clientViolations) > 0 {
		t.Fatal(w.clientViolations[0])
	}
	partitions := w.Cluster.WaitInSync(t, w.Topic)
	Retry(t, "the records of "+w.Topic, func(context.Context) error {
		w.source.wakeClients() // the consumer may be behind the replay
		replicas, err := w.Cluster.storedReplicas(w.Topic, partitions)
		if err != nil {
			return err
		}
		for id, keys := range w.selected() {
			for _, l := range replicas[id] {
				if err := w.compare(id, l.Records, keys); err != nil {
					return fmt.Errorf("partition %d on broker %d: %w", id, l.node, err)
				}
			}
		}
		return nil
	})
}

func (w *replayWorkload) compare(partition int, records []*kgo.Record, selected []string) error {
	var want []string
	for _, counts := range w.finished {
		count := counts[partition]
		if w.catchUp { // the last run may have found newer records too
			count = max(count, len(records))
		}
		want = append(want, selected[:min(count, len(selected))]...)
	}
	if w.refused && !w.catchUp { // the last replay has written only a part
		want = append(want, selected[:min(max(len(records)-len(want), 0), len(selected))]...)
	}
	for i, r := range records[:min(len(records), len(want))] {
		if string(r.Key) != want[i] {
			return fmt.Errorf("offset %d has %s, want %s", r.Offset, r.Key, want[i])
		}
	}
	if len(records) != len(want) || len(want) == 0 {
		return fmt.Errorf("it has %d records, want %d", len(records), len(want))
	}
	return nil
}

// toolProcess holds the connections of one run of a tool. They are slow, so that faults can begin between any two
// requests. A cancelled context alone would only act as a signal, after which the tool still saves its progress.
type toolProcess struct {
	cluster    *Cluster
	ctx        context.Context
	kill       func()
	delay      time.Duration // before each write
	writesLeft atomic.Int64  // until it is killed; 0 means no limit
}

var errKilled = errors.New("the tool was killed")

func (p *toolProcess) dial(ctx context.Context, protocol, addr string) (net.Conn, error) {
	conn, err := p.cluster.dialClient(ctx, protocol, addr)
	if err != nil {
		return nil, err
	}
	return toolConn{conn, p}, nil
}

type toolConn struct {
	net.Conn
	process *toolProcess
}

func (c toolConn) Write(data []byte) (int, error) {
	p := c.process
	if !await.Sleep(p.ctx, p.delay) {
		return 0, errKilled
	}
	n, err := c.Conn.Write(data)
	if p.writesLeft.Add(-1) == 0 {
		p.kill()
	}
	return n, err
}
