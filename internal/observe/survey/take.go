package survey

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Per-node timeouts for a survey. A fenced broker gets a short one, because it is probably dead and would otherwise
// slow down every page of the web UI during an outage.
const (
	localTimeout  = 20 * time.Second
	nodeTimeout   = 3 * time.Second
	fencedTimeout = time.Second
)

// lagTime limits how long each broker reads the timestamps of unread records for a survey.
const lagTime = 200 * time.Millisecond

var errUnregistered = errors.New("it has never registered with the cluster")

// Take surveys the cluster.
func (s *Surveyor) Take(ctx context.Context) *Cluster { return s.TakeFor(ctx, Scope{}) }

// Scope limits a survey, which then spends all its read time on the rest. The zero value selects everything.
type Scope struct {
	Group  string // the only group to list
	Topic  string // the only topic in which to measure lags
	NoLags bool
}

// Measures reports whether the lags in a topic are in the scope. The other lags are partial.
func (s Scope) Measures(topic string) bool { return !s.NoLags && (s.Topic == "" || s.Topic == topic) }

// TakeFor is like Take, but limited to a scope.
func (s *Surveyor) TakeFor(ctx context.Context, scope Scope) *Cluster {
	c := &Cluster{AtMs: s.o.Clock().UnixMilli(), Self: s.o.Mux.Self(), Image: s.o.Image(),
		Partitions: map[kafka.TopicPartition]*Partition{}}
	ids := s.nodes(c.Image)
	replies := make([]noderpc.Reply[stateResponse], len(ids))
	// The free memory is shared by the responses of all nodes, in all running surveys. The limit is at least 1,
	// because 0 would mean no limit.
	maxBytes := max(s.o.MemoryLimit.Available()/int64(len(ids))/s.running.Add(1), 1)
	defer s.running.Add(-1)
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, c.timeoutFor(id))
			defer cancel()
			q := stateRequest{Group: scope.Group}
			if id != c.Self {
				q.MaxBytes = maxBytes
			}
			replies[i].Response, replies[i].Err = askState.Call(ctx, s.o.Mux, id, q)
		})
	}
	asking.Wait()
	groups := map[string]Group{}
	for i, id := range ids {
		c.addNode(id, replies[i], groups)
		if replies[i].Err != nil {
			c.Nodes[i].Health = s.o.Verdict.Peer(id, s.o.Clock())
		}
	}
	c.markVoters()
	c.Groups = slices.AppendSeq(slices.Grow(c.Groups, len(groups)), maps.Values(groups))
	slices.SortFunc(c.Groups, func(a, b Group) int { return cmp.Compare(a.ID, b.ID) })
	s.addLags(ctx, c, scope)
	s.recheckCommits(ctx, c)
	return c
}

// nodes returns the ids of the nodes to ask, in ascending order.
func (s *Surveyor) nodes(image *metadata.Image) []int32 {
	ids := []int32{s.o.Mux.Self()}
	if b := s.broker(); b != nil && b.Standalone {
		return ids
	}
	for b := range image.Brokers() {
		ids = append(ids, b.ID)
	}
	for c := range image.Controllers() {
		ids = append(ids, c.ID)
	}
	if own := s.o.State().Quorum; own != nil {
		ids = append(ids, own.Voters...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (c *Cluster) timeoutFor(id int32) time.Duration {
	switch b := c.Image.Broker(id); {
	case id == c.Self:
		return localTimeout
	case b != nil && b.Fenced:
		return fencedTimeout
	}
	return nodeTimeout
}

// addNode adds a node's response. During an election, two nodes may claim the same partition or group, and the metadata
// then decides.
func (c *Cluster) addNode(id int32, r noderpc.Reply[stateResponse], groups map[string]Group) {
	n := Node{ID: id, Broker: c.Image.Broker(id), Err: r.Err}
	if r.Err != nil {
		c.Nodes = append(c.Nodes, n)
		return
	}
	d := &r.Response
	d.decodePeerErrors()
	n.State, n.Controller = d.State, d.Quorum != nil
	c.Nodes = append(c.Nodes, n)
	for i := range d.Led {
		if p := &d.Led[i]; c.Partitions[p.TopicPartition] == nil || leaderOf(c.Image, p.TopicPartition) == id {
			c.Partitions[p.TopicPartition] = p
		}
	}
	if d.Standby && id != c.Self { // a standby's groups are separate from the cluster's
		return
	}
	for _, g := range d.Groups {
		if _, claimed := groups[g.ID]; !claimed || c.CoordinatorOf(g.ID) == id {
			groups[g.ID] = Group{Status: g, Coordinator: id}
		}
	}
}

// markVoters marks the quorum voters, using the voter sets of the controllers that responded. If none did, it uses the
// controller registrations, which remain after a voter is removed.
func (c *Cluster) markVoters() {
	voters := map[int32]bool{}
	for _, n := range c.Nodes {
		if n.Quorum != nil {
			for _, id := range n.Quorum.Voters {
				voters[id] = true
			}
		}
	}
	if len(voters) == 0 {
		for registered := range c.Image.Controllers() {
			voters[registered.ID] = c.Node(registered.ID) != nil
		}
	}
	for id, votes := range voters {
		if n := c.Node(id); n != nil {
			n.Controller = n.Controller || votes
		} else if votes {
			c.Nodes = append(c.Nodes, Node{ID: id, Controller: true, Err: errUnregistered})
			slices.SortFunc(c.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
		}
	}
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n Node) bool { return n.Broker == nil && !n.Controller && n.ID != c.Self })
}

func (s *Surveyor) addLags(ctx context.Context, c *Cluster, scope Scope) {
	var positions []group.Position
	for _, g := range c.Groups {
		for _, at := range g.Offsets {
			if scope.Measures(at.Topic) {
				positions = append(positions, at.Position)
			}
		}
	}
	lags := s.measure(ctx, c.Image, positions, lagTime, func(id int32) time.Duration {
		if n := c.Node(id); n == nil || n.Err != nil || n.NotReadyReason != "" {
			return 0
		}
		return c.timeoutFor(id)
	})
	for i := range c.Groups {
		g := &c.Groups[i]
		g.Lags = slices.Repeat([]Lag{{Partial: true}}, len(g.Offsets))
		for j, at := range g.Offsets {
			if scope.Measures(at.Topic) {
				g.Lags[j] = c.adjustLag(lags[0], at)
				lags = lags[1:]
			}
		}
	}
}

// adjustLag corrects a lag with what the replica that measured it does not know.
func (c *Cluster) adjustLag(l Lag, at group.Committed) Lag {
	if p := c.Partitions[kafka.TopicPartition{Topic: at.Topic, Partition: at.Partition}]; p != nil {
		// A follower learns the log start offset late.
		l.Deleted = max(l.Deleted, NewLag(at.Offset, p.Start, at.Offset+l.Records).Deleted)
	}
	l.Records = max(l.Records-int64(at.Done), 0)
	l.Deleted = min(l.Deleted, l.Records)
	return c.qualifyDeleted(l, at.Topic)
}

// qualifyDeleted adjusts a lag whose deleted offsets do not prove a loss.
func (c *Cluster) qualifyDeleted(l Lag, topic string) Lag {
	switch {
	case l.Deleted == 0:
	case c.Node(c.Self).ReadOnly && IsTiered(c.Image, topic):
		return l.WithUnknownStart()
	case c.Image.Topic(kafka.TransactionsTopic) != nil:
		return l.WithTransactions()
	}
	return l
}

// IsTiered reports whether a topic has remote storage enabled.
func IsTiered(image *metadata.Image, topic string) bool {
	remote, _ := image.Config(metadata.TopicConfigs(topic)).Get("remote.storage.enable")
	return strings.EqualFold(strings.TrimSpace(remote), "true")
}

// OffsetsPartition returns the partition of __consumer_offsets that stores a group, or -1 if that is unknown.
func OffsetsPartition(image *metadata.Image, group string) int32 {
	topic := image.Topic(kafka.OffsetsTopic)
	if topic == nil || topic.NumPartitions() == 0 {
		return -1
	}
	return coordinator.PartitionFor(group, int32(topic.NumPartitions()))
}

// CoordinatorOf returns the broker that coordinates a group according to the metadata, or metadata.NoLeader.
func (c *Cluster) CoordinatorOf(group string) int32 {
	return leaderOf(c.Image, kafka.TopicPartition{Topic: kafka.OffsetsTopic, Partition: OffsetsPartition(c.Image, group)})
}

func leaderOf(image *metadata.Image, tp kafka.TopicPartition) int32 {
	if p := stateOf(image, tp); p != nil {
		return p.Leader
	}
	return metadata.NoLeader
}

func stateOf(image *metadata.Image, tp kafka.TopicPartition) *metadata.Partition {
	if topic := image.Topic(tp.Topic); topic != nil {
		return topic.Partition(tp.Partition)
	}
	return nil
}
