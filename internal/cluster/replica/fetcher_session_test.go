package replica

import (
	"io"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// leaderSessions are the fetch sessions of a node, so that all tests and the simulation run with them.
type leaderSessions struct {
	sync.Mutex
	byID map[int32]*leaderSession
	last int32
	full bool
}

type leaderSession struct {
	epoch int32
	in    kmsg.FetchRequestTopicPartition
	sent  [2]int64 // high watermark and log start offset
}

func (n *node) serveFetch(r *kmsg.FetchRequest) *kmsg.FetchResponse {
	all := &n.sessions
	all.Lock()
	defer all.Unlock()
	s, response := all.byID[r.SessionID], &kmsg.FetchResponse{SessionID: r.SessionID}
	switch {
	case r.SessionEpoch == 0:
		s, response.SessionID = &leaderSession{sent: [2]int64{-1, -1}}, 0
		if delete(all.byID, r.SessionID); all.byID == nil {
			all.byID = map[int32]*leaderSession{}
		}
		if all.last++; !all.full {
			response.SessionID = int32(n.cluster.BrokerEpoch())<<16 + all.last
			all.byID[response.SessionID] = s
		}
	case s == nil:
		return &kmsg.FetchResponse{ErrorCode: kerr.FetchSessionIDNotFound.Code}
	case s.epoch != r.SessionEpoch:
		return &kmsg.FetchResponse{ErrorCode: kerr.InvalidFetchSessionEpoch.Code}
	}
	if s.epoch++; len(r.Topics) > 0 {
		s.in = r.Topics[0].Partitions[0]
	}
	out := n.readFor(r, s.in)
	marks := [2]int64{out.HighWatermark, out.LogStartOffset}
	if marks != s.sent || out.ErrorCode != 0 || len(out.RecordBatches) > 0 || out.DivergingEpoch.EndOffset >= 0 {
		response.Topics = []kmsg.FetchResponseTopic{{TopicID: n.p.TopicID,
			Partitions: []kmsg.FetchResponseTopicPartition{out}}}
	}
	if s.sent = marks; out.ErrorCode != 0 {
		s.sent[0] = -1
	}
	return response
}

func TestSessionListsOnlyChanges(t *testing.T) {
	w := newWorld(t, 0)
	l, f := w.leader(), w.nodes[1].fetcher()
	expect := func(when string, failure error, epoch int32, topics int) {
		t.Helper()
		x, _ := f.plan()
		if r := x.request.(*kmsg.FetchRequest); r.SessionEpoch != epoch || len(r.Topics) != topics {
			t.Fatalf("%s: %+v", when, r)
		}
		f.finish(x, l.serve(x.request), failure)
	}
	expect("at first", nil, 0, 1)
	l.write(1)
	expect("without a change", nil, 1, 0)
	expect("after an append", io.EOF, 2, 1)
	w.pass(lagTime)
	if expect("after a lost response", nil, 0, 1); len(l.sessions.byID) != 1 {
		t.Error("the old session stays open")
	}
	l.sessions.byID, l.sessions.full = nil, true
	expect("at the eviction", nil, 1, 0)
	expect("after the eviction", nil, 0, 1)
	expect("without room for a session", nil, 0, 1)
	w.expectEqual()
}

func TestSessionForgetsAPartitionThatPauses(t *testing.T) {
	a, b := &followed{partition: &Partition{ID: 0}}, &followed{partition: &Partition{ID: 1}}
	var s fetchSession
	s.update([]*followed{a, b})
	s.answered(7)
	if moved, gone := s.update([]*followed{a}); len(moved) != 0 || len(gone) != 1 || gone[0].Partitions[0] != 1 {
		t.Errorf("lists %v, forgets %v", moved, gone)
	}
	if moved, gone := s.update([]*followed{b}); len(moved) != 1 || len(gone) != 1 || gone[0].Partitions[0] != 0 {
		t.Errorf("lists %v, forgets %v", moved, gone)
	}
}

// The session sends the high watermark only once, in the answer that makes broker 0 truncate.
func TestHighWatermarkArrivesAfterATruncation(t *testing.T) {
	w := newWorld(t, 0)
	w.leader().write(2)
	w.nodes[1].fetch()
	w.leader().write(2)
	w.elect(1, 1, 2)
	w.run(2)
	w.expectEqual()
}
