//go:build oracle

package cluster

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// forgeries maps a part of the expected verdict to a change of the evidence.
var forgeries = map[string]func(e *evidence){
	"has lost the acknowledged record": func(e *evidence) {
		a := e.acknowledged[len(e.acknowledged)-1]
		l := &e.replicas[a.partition][2]
		l.records = l.records[:findSighted(l.records, a.sighting)]
	},
	"replicas of partition 1 differ": func(e *evidence) {
		e.replicas[1][2].bytes[15]++ // a leader epoch, which no checksum covers
	},
	"replicas of partition 2 differ": func(e *evidence) { e.replicas[2][1].bytes = e.replicas[2][1].bytes[:100] },
	"is stored twice": func(e *evidence) {
		l := &e.replicas[0][0]
		l.records = slices.Insert(l.records, 0, l.records[0])
	},
	"had two leaders": func(e *evidence) { e.claims[0].broker++ },
	"did not lead": func(e *evidence) {
		i := slices.IndexFunc(e.acknowledged, func(a acknowledgement) bool { return a.broker != 0 && !a.retried })
		e.acknowledged[i].broker = e.acknowledged[i].broker%3 + 1
	},
	"not committed in the final log": func(e *evidence) { e.consumed[plainConsumer] = []sighting{{key: "phantom"}} },
	"out of order": func(e *evidence) {
		e.consumed[plainConsumer] = slices.Repeat(e.consumed[plainConsumer], 2)
	},
	"the sum is wrong": func(e *evidence) {
		e.dropRecords(func(r *kgo.Record) bool { return strings.HasSuffix(string(r.Key), " credit") })
	},
	"wrong outcome": func(e *evidence) { e.dropRecords(func(r *kgo.Record) bool { return r.Attrs.IsTransactional() }) },
	"never ended":   func(e *evidence) { e.dropRecords(func(r *kgo.Record) bool { return r.Attrs.IsControl() }) },

	"are not the 1 committed ones": func(e *evidence) { e.excerpts = []excerpt{{next: 1}} },
	"has missed the first record":  func(e *evidence) { e.lookUps = []lookUp{{offset: 1}} },
}

// plantFaults tests the judge. It forges the evidence of a run that has passed, in one way at a time.
func plantFaults(t *testing.T, genuine *evidence) {
	for want, forge := range forgeries {
		e := genuine.clone()
		forge(e)
		if err := e.verdict(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the verdict is %v, want %q", err, want)
		}
	}
}

// plantQuorumFaults does the same for the rules about a load that has changed metadata.
func plantQuorumFaults(t *testing.T, w *Load) {
	c := w.cluster
	changes, err := c.committed.changes()
	must(t, err)
	announced := c.announcedReigns()
	if len(announced) == 0 || len(w.reigns) == 0 {
		t.Fatalf("the judge has no witnesses: the output names %v, and clients saw %v", announced, w.reigns)
	}
	rewritten := *c.committed[1]
	rewritten.LeaderEpoch++
	_, changed := c.committed.with(storedLog{records: []*kgo.Record{&rewritten}}, math.MaxInt64)
	for want, err := range map[string]error{
		"has lost the acknowledged": holdsInOrder(slices.DeleteFunc(changes, func(c change) bool {
			return c.topic == w.changes[0].topic
		}), w.changes),
		"two active controllers": oneControllerPerEpoch(append(c.committed.reigns(),
			reign{c.committed[0].LeaderEpoch, c.committed.reigns()[0].controller + 1})),
		"has changed": changed,
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the verdict is %v, want %q", err, want)
		}
	}
}

func (e *evidence) clone() *evidence {
	c := &evidence{history: e.history, leaders: e.leaders, claims: slices.Clone(e.claims)}
	c.acknowledged, c.consumed = slices.Clone(e.acknowledged), maps.Clone(e.consumed)
	for _, replicas := range e.replicas {
		var logs []storedLog
		for _, l := range replicas {
			logs = append(logs, storedLog{l.node, l.start, slices.Clone(l.bytes), slices.Clone(l.records)})
		}
		c.replicas = append(c.replicas, logs)
	}
	return c
}

func (e *evidence) dropRecords(drop func(*kgo.Record) bool) {
	for _, replicas := range e.replicas {
		for i := range replicas {
			replicas[i].records = slices.DeleteFunc(replicas[i].records, drop)
		}
	}
}
