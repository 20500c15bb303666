package lifecycle

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/health"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka/metadata"
)

const (
	askHealth noderpc.Kind[health.Request, health.Report] = "health"
	askPing   noderpc.Kind[struct{}, struct{}]            = "ping"
)

const (
	callBackTimeout = time.Second
	reportTimeout   = 2 * time.Second
	// fetchSlack is how much longer than replica.fetch.wait.max.ms a follower may take to send its next fetch.
	fetchSlack = 1500 * time.Millisecond
)

// report tells a node that has a problem whether this one could take over.
func (w *Watchdog) report(ctx context.Context, q health.Request) (r health.Report, _ error) {
	w.o.Verdict.SetPeer(q.From, q.Status, time.Now())
	m := w.o.Broker
	if m != nil && q.CallBack {
		brief, cancel := context.WithTimeout(ctx, callBackTimeout)
		defer cancel()
		_, err := askPing.Call(brief, w.o.Mux, q.From, struct{}{})
		r.CallBackFailed = err != nil
	}
	quick := q.CallBack && !r.CallBackFailed || w.probes.probeNow(ctx) // after a false alarm, no probe is needed
	disks := w.probes.summary()
	if r.Problem, r.FullDirs = disks.problem, disks.full; !quick {
		r.ProbeDelay = max(disks.pending, health.Tick)
	}
	if s := w.o.Verdict.Status(); r.Problem == "" && s.Dir == "" && !s.Recovering {
		r.Problem = s.Problem
	}
	if m != nil {
		if image := m.observer.Image(); image.Offset() > q.Offset {
			r.View = new(m.viewOf(image, q.From))
		}
	}
	return r, nil
}

func (m *Manager) viewOf(image *metadata.Image, broker int32) health.View {
	v := health.View{Offset: image.Offset()}
	for b := range image.Brokers() {
		if b.Active() {
			v.Active = append(v.Active, b.ID)
		}
	}
	for topic := range image.Topics() {
		minISR := 0
		for id, p := range topic.Partitions() {
			if !slices.Contains(p.Replicas, broker) {
				continue
			}
			if minISR == 0 {
				minISR = m.o.Settings.Topic(image, topic.Name).MinInSyncReplicas
			}
			v.Partitions = append(v.Partitions, describePartition(topic, id, minISR))
		}
	}
	return v
}

func describePartition(topic *metadata.Topic, id int32, minISR int) health.Partition {
	p := topic.Partition(id)
	return health.Partition{Topic: topic.Name, TopicID: topic.ID, Index: id, Epoch: p.PartitionEpoch, Leader: p.Leader,
		Replicas: p.Replicas, Directories: p.Directories, ISR: p.ISR, MinISR: min(minISR, len(p.Replicas))}
}

func (w *Watchdog) isActive(broker int32) bool { return slices.Contains(w.view.Active, broker) }

// refreshView updates the view if the broker's own metadata is newer, and returns that metadata.
func (w *Watchdog) refreshView() *metadata.Image {
	image := w.o.Broker.observer.Image()
	if image.Offset() > w.view.Offset {
		w.view = w.o.Broker.viewOf(image, w.id)
	}
	return image
}

// askBrokers collects the reports of the other active brokers, and updates the view.
func (w *Watchdog) askBrokers(ctx context.Context, callBack bool) map[int32]health.Peer {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	image := w.refreshView()
	ids := w.view.Active
	q := health.Request{From: w.id, Offset: w.view.Offset, Status: w.last.Status, CallBack: callBack}
	results := make([]health.Peer, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		if b := image.Broker(id); id != w.id && b != nil {
			asking.Go(func() { results[i] = w.askBroker(ctx, b, q) })
		}
	}
	asking.Wait()
	w.refreshView() // others may have stepped aside meanwhile
	for _, p := range results {
		if r := p.Report; r != nil && r.View != nil && r.View.Offset > w.view.Offset {
			w.view = *r.View
		}
	}
	peers := map[int32]health.Peer{}
	for i, id := range ids {
		if id != w.id && w.isActive(id) {
			results[i].Silent = slices.Contains(*w.silent.Load(), id)
			peers[id] = results[i]
		}
	}
	return peers
}

func (w *Watchdog) askBroker(ctx context.Context, b *metadata.Broker, q health.Request) health.Peer {
	switch r, err := askHealth.Call(ctx, w.o.Mux, b.ID, q); {
	case err == nil:
		return health.Peer{Responded: true, Report: &r}
	case !errors.Is(err, noderpc.ErrKafka):
		return health.Peer{Responded: errors.Is(err, noderpc.ErrUnknown)}
	}
	conn, err := w.o.Peers.Connect(b, reportTimeout)
	if err == nil {
		defer conn.Close()
		_, err = conn.RequestPinned(ctx, kmsg.NewPtrApiVersionsRequest())
	}
	return health.Peer{Responded: err == nil}
}

// healthyVoters returns the voters whose disks are in better shape than this node's.
func (w *Watchdog) healthyVoters(ctx context.Context, problem health.Problem) (healthy []int32) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	requests := map[int32]health.Request{}
	for _, p := range w.o.Controller.Status().Peers {
		if p.Responded {
			requests[p.ID] = health.Request{From: w.id, Offset: math.MaxInt64}
		}
	}
	for id, r := range askHealth.CallEach(ctx, w.o.Mux, requests) {
		if r.Err == nil && r.Response.CanReplace(problem) {
			healthy = append(healthy, id)
		}
	}
	return healthy
}

// followerWatch finds the in-sync followers that have stopped fetching.
type followerWatch struct {
	silence map[int32]time.Duration // by follower
}

func (f *followerWatch) tick(m *Manager) (silent []int32) {
	c := m.config()
	if m.rolesChanged.Swap(false) {
		followers := map[int32]time.Duration{}
		for r := range m.ownReplicas(m.observer.Image()) {
			for _, id := range r.ISR {
				if r.Leader == c.NodeID && id != c.NodeID {
					followers[id] = f.silence[id]
				}
			}
		}
		f.silence = followers
	}
	for id := range f.silence {
		if f.silence[id] += health.Tick; m.replicas.HasFetched(id) {
			f.silence[id] = 0
		}
		if f.silence[id] >= c.Member.FetchWait+fetchSlack {
			silent = append(silent, id)
		}
	}
	return silent
}
