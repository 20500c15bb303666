package compaction

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/node"
	"tidemark/test/harness/recording"
)

// side is one of the two brokers.
type side struct {
	node *node.Node
	*conn
}

// startSide starts a broker on the real clock, because a synctest bubble cannot use zstd.
func startSide(t *testing.T, kind node.Kind) *side {
	n := node.Start(t, kind, brokerSettings)
	return &side{n, dial(t, n.Addr)}
}

// sameSurvivors drives both brokers with the same writes, deletions and changes of configs while both compact as they
// like. When both are idle, the same records must be left.
func sameSurvivors(t *testing.T, rec *recording.Recording, kafka *side) {
	tidemark := startSide(t, node.InProcess{})
	for seed := range rec.Seeds(t, 4) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			h := runHistory(t, tidemark, seed)
			want := recording.Value(t, rec, "survivors "+recording.Digest(h.input), func() survivors {
				return runHistory(t, kafka, seed).survivors()
			})
			if diff := cmp.Diff(want, h.survivors()); diff != "" {
				t.Errorf("-Kafka +Tidemark:\n%s", diff)
			}
			t.Logf("%d records, %d of them committed", len(want.Uncommitted), len(want.Committed))
			for _, name := range filesOf(t, h.folder()) {
				if strings.HasSuffix(name, segment.CleanedSuffix) || strings.HasSuffix(name, segment.SwapSuffix) {
					t.Errorf("%s is left", name)
				}
			}
		})
	}
	tidemark.node.Stop(t)
}

// history holds the operations that one seed draws for one topic of one broker.
type history struct {
	*side
	t       *testing.T
	input   []byte // all that was sent
	rng     *rand.Rand
	topic   string
	traffic *traffic
	short   bool // delete.retention.ms is short: tombstones go
}

func runHistory(t *testing.T, s *side, seed uint64) *history {
	const steps = 250
	all := []record.Codec{record.None, record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd}
	rng := rand.New(rand.NewPCG(seed, 2))
	h := &history{t: t, side: s, rng: rng, topic: fmt.Sprintf("survivors-%d", seed), short: seed%2 == 0,
		traffic: newTraffic(seed+100, kind{keys: 5 + rng.IntN(60), codecs: all[:1+rng.IntN(len(all))],
			tombstones: rng.Float64() / 2, idempotent: rng.IntN(4), transactions: 1 + rng.IntN(3), maxRecords: 1 + rng.IntN(8),
			maxValue: 1 + rng.IntN(100)})}
	configs := []string{"cleanup.policy", "compact", "internal.segment.bytes", fmt.Sprint(segmentBytes),
		"min.cleanable.dirty.ratio", "0", "retention.ms", "-1", "message.timestamp.after.max.ms", "9223372036854775807",
		"file.delete.delay.ms", "1000"}
	if h.short {
		configs = append(configs, "delete.retention.ms", "1")
	}
	h.input = fmt.Append(nil, brokerSettings, configs)
	s.CreateTopic(t, h.topic, 1, configs...)
	for range steps {
		h.step()
	}
	for _, one := range h.traffic.closing() {
		h.send(one)
	}
	h.configure("cleanup.policy", "compact", "min.compaction.lag.ms", "0", "min.cleanable.dirty.ratio", "0")
	// Several rounds: the first one gives tombstones and markers their horizons, later ones drop them.
	for range 4 {
		h.send(h.traffic.filler(segmentBytes/2 + 100))
		h.send(h.traffic.filler(segmentBytes/2 + 100))
		waitCompacted(t, s.node.Dir(), h.topic)
	}
	return h
}

func (h *history) send(s step) {
	h.t.Helper()
	h.input = s.appendTo(h.input)
	send(h.t, h.conn, h.topic, s)
}

func (h *history) configure(configs ...string) {
	h.t.Helper()
	h.input = fmt.Append(h.input, configs)
	setConfigs(h.t, h.Client, h.topic, configs...)
}

// step writes, most of the time.
func (h *history) step() {
	h.t.Helper()
	switch n := h.rng.IntN(100); {
	case n < 92:
		h.send(h.traffic.next())
	case n < 95:
		h.configure("cleanup.policy", []string{"compact", "delete", "compact,delete"}[h.rng.IntN(3)])
	case n < 97:
		h.configure("min.compaction.lag.ms", []string{"0", "0", "100000000"}[h.rng.IntN(3)])
	case n < 98:
		h.configure("min.cleanable.dirty.ratio", []string{"0", "0.5", "0.9"}[h.rng.IntN(3)])
	default:
		h.deleteRecords()
	}
}

// deleteRecords moves the log start up, where the policy allows it.
func (h *history) deleteRecords() {
	h.t.Helper()
	h.configure("cleanup.policy", "compact,delete")
	end := h.EndOffset(h.t, h.topic, 0)
	to := h.rng.Int64N(end/4 + 1)
	h.input = fmt.Append(h.input, to)
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = 30_000
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: h.topic,
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: to}}}}
	var err error
	// Kafka answers the change of the policy before its broker has taken it on.
	eventually.True(h.t, h.node.String()+" applies the policy", func() bool {
		answer := ledger.Ask[*kmsg.DeleteRecordsResponse](h.t, h.Client, req)
		err = kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
		return err != kerr.PolicyViolation
	})
	if err != nil {
		h.t.Fatalf("%s: delete records before %d of %s: %v", h.node.String(), to, h.topic, err)
	}
}

// survivors is what compaction has left of a partition.
type survivors struct {
	Uncommitted, Committed []string // the records at each isolation level
	ActiveSegment          int64    // its base offset
}

func (h *history) survivors() survivors {
	h.t.Helper()
	read := func(committed bool) (records []string) {
		p := &ledger.Partition{Topic: h.topic, Start: h.start(), End: h.EndOffset(h.t, h.topic, 0)}
		for _, r := range ledger.Consume(h.t, h.Addr, []*ledger.Partition{p}, committed)[p.Name()] {
			if !r.Control {
				records = append(records, fmt.Sprintf("%d@%d %q=%q(%v) %v", r.Offset, r.Timestamp, r.Key, r.Value,
					r.Value == nil, r.Headers))
			}
		}
		return records
	}
	return survivors{Uncommitted: read(false), Committed: read(true), ActiveSegment: activeBase(h.t, h.folder())}
}

func (h *history) folder() string { return filepath.Join(h.node.Dir(), h.topic+"-0") }

// start is the log start offset.
func (h *history) start() int64 {
	h.t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: h.topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -2, CurrentLeaderEpoch: -1}}}}
	answer := ledger.Ask[*kmsg.ListOffsetsResponse](h.t, h.Client, req)
	return answer.Topics[0].Partitions[0].Offset
}
