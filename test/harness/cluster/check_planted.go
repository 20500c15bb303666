package cluster

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
)

// plantedFaults maps a part of the expected result to a change of the evidence.
var plantedFaults = map[string]func(e *Evidence){
	"has lost the acknowledged record": func(e *Evidence) {
		a := e.acknowledged[len(e.acknowledged)-1]
		l := &e.replicas[a.partition][2]
		l.Records = l.Records[:findRecord(l.Records, a.Position)]
	},
	"replicas of partition 1 differ": func(e *Evidence) {
		e.replicas[1][2].bytes[15]++ // a leader epoch, which no checksum covers
	},
	"replicas of partition 2 differ": func(e *Evidence) { e.replicas[2][1].bytes = e.replicas[2][1].bytes[:100] },
	"is stored twice": func(e *Evidence) {
		l := &e.replicas[0][0]
		l.Records = slices.Insert(l.Records, 0, l.Records[0])
	},
	"had two leaders": func(e *Evidence) { e.claims[0].broker++ },
	"did not lead": func(e *Evidence) {
		i := slices.IndexFunc(e.acknowledged, func(a acknowledgement) bool { return a.broker != 0 && !a.retried })
		e.acknowledged[i].broker = e.acknowledged[i].broker%3 + 1
	},
	"not committed in the final log": func(e *Evidence) { e.consumed[plainConsumer] = []Position{{key: "phantom"}} },
	"out of order": func(e *Evidence) {
		e.consumed[plainConsumer] = slices.Repeat(e.consumed[plainConsumer], 2)
	},
	"the sum is wrong": func(e *Evidence) {
		e.dropRecords(func(r *kgo.Record) bool { return strings.HasSuffix(string(r.Key), " credit") })
	},
	"wrong outcome": func(e *Evidence) { e.dropRecords(func(r *kgo.Record) bool { return r.Attrs.IsTransactional() }) },
	"never ended":   func(e *Evidence) { e.dropRecords(func(r *kgo.Record) bool { return r.Attrs.IsControl() }) },

	"are not the 1 committed ones": func(e *Evidence) { e.Fetches = []FetchResult{{next: 1}} },
	"has missed the first record":  func(e *Evidence) { e.Lookups = []LookupResult{{Offset: 1}} },
}

// CheckPlantedFaults tests the checker. It falsifies the evidence of a run that has passed, in one way at a time.
func CheckPlantedFaults(t *testing.T, genuine *Evidence) {
	for want, plant := range plantedFaults {
		e := genuine.clone()
		plant(e)
		if err := e.violations(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the result is %v, want %q", err, want)
		}
	}
}

// CheckPlantedQuorumFaults does the same for the rules about a workload that has changed metadata.
func CheckPlantedQuorumFaults(t *testing.T, w *Workload) {
	c := w.Cluster
	changes, err := c.committed.changes()
	must.Succeed(t, err)
	announced := c.loggedLeaderships()
	if len(announced) == 0 || len(w.leaderships) == 0 {
		t.Fatalf("the checker has no witnesses: the output names %v, and clients saw %v", announced, w.leaderships)
	}
	rewritten := *c.committed[1]
	rewritten.LeaderEpoch++
	_, changed := c.committed.with(StoredLog{Records: []*kgo.Record{&rewritten}}, math.MaxInt64)
	for want, err := range map[string]error{
		"has lost the acknowledged": holdsInOrder(slices.DeleteFunc(changes, func(c change) bool {
			return c.topic == w.changes[0].topic
		}), w.changes),
		"two active controllers": oneControllerPerEpoch(append(c.committed.leaderships(),
			leadership{c.committed[0].LeaderEpoch, c.committed.leaderships()[0].controller + 1})),
		"has changed": changed,
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the result is %v, want %q", err, want)
		}
	}
}

func (e *Evidence) clone() *Evidence {
	c := &Evidence{history: e.history, leaders: e.leaders, claims: slices.Clone(e.claims)}
	c.acknowledged, c.consumed = slices.Clone(e.acknowledged), maps.Clone(e.consumed)
	for _, replicas := range e.replicas {
		var logs []StoredLog
		for _, l := range replicas {
			logs = append(logs, StoredLog{l.node, l.start, slices.Clone(l.bytes), slices.Clone(l.Records)})
		}
		c.replicas = append(c.replicas, logs)
	}
	return c
}

func (e *Evidence) dropRecords(drop func(*kgo.Record) bool) {
	for _, replicas := range e.replicas {
		for i := range replicas {
			replicas[i].Records = slices.DeleteFunc(replicas[i].Records, drop)
		}
	}
}
