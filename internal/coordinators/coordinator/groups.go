package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// GroupsOptions configures the group coordinator. All but Go, Logger, LoadBytes and Loaded are required.
type GroupsOptions struct {
	// Machine configures the state machines. NewGroups sets its Image and TopicsCreatedAt.
	Machine group.Options
	// Image returns the newest metadata.
	Image func() *metadata.Image
	// Shares gives access to the state of share groups.
	Shares *ShareStore
	Clock  func() time.Time
	Timer  replica.Timer
	// ExpireEvery is the interval of the check for expired offsets and groups (offsets.retention.check.interval.ms).
	ExpireEvery  time.Duration
	WriteTimeout time.Duration // replication timeout (offsets.commit.timeout.ms)
	LoadBytes    int           // read size during loading (offsets.load.buffer.size)
	Codec        record.Codec  // for all batches but markers (offsets.topic.compression.codec)
	Go           func(task func())
	Logger       *slog.Logger
	Loaded       func(partition int32, records int, took time.Duration)
}

// Groups is the group coordinator of this broker. Its methods return immediately; done is called once, on any
// goroutine, and must not block. Besides its documented errors, each method may fail with ErrLoading,
// ErrNotCoordinator, ErrNotAvailable or ErrCannotWrite.
type Groups struct {
	o             GroupsOptions
	runtime       *Runtime[*groupShard]
	topicsCreated atomic.Int64 // metadata offset of the latest topic creation
}

// NewGroups returns a coordinator without partitions; Leadership adds them.
func NewGroups(o GroupsOptions) *Groups {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	g := &Groups{o: o}
	g.topicsCreated.Store(-1)
	g.o.Machine.Logger = o.Logger
	g.o.Machine.Image = o.Image
	g.o.Machine.TopicsCreatedAt = g.topicsCreated.Load
	g.runtime = NewRuntime(Options[*groupShard]{
		Topic: kafka.OffsetsTopic, Clock: o.Clock, Timer: o.Timer, Go: o.Go, Logger: o.Logger, WriteTimeout: o.WriteTimeout,
		LoadBytes: o.LoadBytes, Codec: o.Codec, Loaded: o.Loaded, NewShard: g.newShard,
	})
	return g
}

// Leadership handles a change of leader and ignores other topics; see replica.Options.Leadership.
func (g *Groups) Leadership(p *replica.Partition, leaderEpoch int32, leads bool) {
	switch {
	case p.Topic != kafka.OffsetsTopic:
	case leads:
		g.runtime.Elect(p.ID, leaderEpoch, PartitionLog(p, leaderEpoch))
	default:
		g.runtime.Resign(p.ID)
	}
}

// Close unloads all partitions. Waiting requests fail with ErrNotCoordinator.
func (g *Groups) Close() { g.runtime.Close() }

// Partition returns a group's partition of __consumer_offsets. ok is false if the topic does not exist.
func (g *Groups) Partition(id string) (partition int32, ok bool) {
	topic := g.o.Image().Topic(kafka.OffsetsTopic)
	if topic == nil || topic.NumPartitions() == 0 {
		return 0, false
	}
	return PartitionFor(id, int32(topic.NumPartitions())), true
}

// command runs a command on the state machine of a group. done receives only the errors of the runtime, such as
// ErrLoading or a failed write. The callers keep the state machine's own error in a variable named rejected, and report
// it if the runtime has none.
func (g *Groups) command(id string, run func(m *group.StateMachine) *group.Write, done func(error)) {
	partition, ok := g.Partition(id)
	if !ok {
		done(ErrNotCoordinator)
		return
	}
	var w *group.Write
	g.runtime.Do(partition, Command[*groupShard]{
		Key: id,
		Run: func(s *groupShard) *Write {
			w = run(s.machine)
			return s.write(w)
		},
		Done: func(err error) {
			if w != nil {
				w.Stored(err)
			}
			done(err)
		},
	})
}

// readGroup is like [Groups.command], for a function that does not change the state machine. done also receives the
// error of that function.
func readGroup[T any](g *Groups, id string, read func(*group.StateMachine, string) (T, error), done func(T, error)) {
	var result struct {
		value    T
		rejected error
	}
	partition, ok := g.Partition(id)
	if !ok {
		done(result.value, ErrNotCoordinator)
		return
	}
	g.runtime.Read(partition, id, func(s *groupShard) { result.value, result.rejected = read(s.machine, id) },
		func(err error) { done(result.value, cmp.Or(err, result.rejected)) })
}

// Join adds a member to a group; see group.StateMachine.Join. It first validates the request with
// group.JoinRequest.Check.
func (g *Groups) Join(r *group.JoinRequest, done func(group.JoinResponse)) {
	reject := func(err error) {
		done(group.JoinResponse{Err: err, MemberID: r.MemberID, Generation: group.NoGeneration})
	}
	if err := r.Check(g.o.Machine.Config()); err != nil {
		reject(err)
		return
	}
	executed := false
	g.command(r.Group, func(m *group.StateMachine) *group.Write {
		executed = true
		return m.Join(r, done)
	}, func(err error) {
		if !executed {
			done(group.JoinResponse{Err: err, Generation: group.NoGeneration})
		}
	})
}

// Sync gives a member its assignment; see group.StateMachine.Sync. It can also fail with group.ErrInvalidGroupID.
// While the partition is loading it fails with group.ErrRebalance, because clients do not expect ErrLoading in this
// response (KAFKA-21468).
func (g *Groups) Sync(r *group.SyncRequest, done func(group.SyncResponse)) {
	if r.Group == "" {
		done(group.SyncResponse{Err: group.ErrInvalidGroupID})
		return
	}
	executed := false
	g.command(r.Group, func(m *group.StateMachine) *group.Write {
		executed = true
		return m.Sync(r, done)
	}, func(err error) {
		if errors.Is(err, ErrLoading) {
			err = group.ErrRebalance
		}
		if !executed {
			done(group.SyncResponse{Err: err})
		}
	})
}

// Heartbeat keeps a member's session alive; see group.StateMachine.Heartbeat. It succeeds while the partition is
// loading. It can also fail with group.ErrInvalidGroupID.
func (g *Groups) Heartbeat(id, memberID string, instanceID *string, generation int32, done func(error)) {
	if id == "" {
		done(group.ErrInvalidGroupID)
		return
	}
	var rejected error
	g.command(id, func(m *group.StateMachine) *group.Write {
		rejected = m.Heartbeat(id, memberID, instanceID, generation)
		return nil
	}, func(err error) {
		if errors.Is(err, ErrLoading) {
			err = nil // as in Kafka; an unknown member gets its error on the first heartbeat after loading
		}
		done(cmp.Or(err, rejected))
	})
}

// Leave removes members from a group; see group.StateMachine.Leave. It can also fail with group.ErrInvalidGroupID.
func (g *Groups) Leave(id string, members []group.LeavingMember, done func(each []error, err error)) {
	if id == "" {
		done(nil, group.ErrInvalidGroupID)
		return
	}
	var each []error
	var rejected error
	g.command(id, func(m *group.StateMachine) (w *group.Write) {
		each, w, rejected = m.Leave(id, members)
		return w
	}, func(err error) { done(each, cmp.Or(err, rejected)) })
}

// Commit commits offsets; see group.StateMachine.Commit.
func (g *Groups) Commit(r *group.CommitRequest, done func(each []error, err error)) {
	var each []error
	var rejected error
	g.command(r.Group, func(m *group.StateMachine) (w *group.Write) {
		each, w, rejected = m.Commit(r)
		return w
	}, func(err error) { done(each, cmp.Or(err, rejected)) })
}

// Transaction identifies the transaction that an offset commit belongs to.
type Transaction struct {
	ProducerID    int64
	ProducerEpoch int16
	Verification  *replica.Verification
}

// CommitTransactional commits offsets as a part of a transaction; see group.StateMachine.CommitTransactional. It can
// also fail with group.ErrInvalidGroupID or an error from replica.Partition.Append.
func (g *Groups) CommitTransactional(r *group.CommitRequest, t Transaction, done func(each []error, err error)) {
	partition, ok := g.Partition(r.Group)
	switch {
	case r.Group == "":
		done(nil, group.ErrInvalidGroupID)
		return
	case !ok:
		done(nil, ErrNotCoordinator)
		return
	}
	var each []error
	var rejected error
	g.runtime.Do(partition, Command[*groupShard]{
		Key: r.Group,
		Run: func(s *groupShard) *Write {
			var w *group.Write
			each, w, rejected = s.machine.CommitTransactional(r, t.ProducerID)
			write := s.write(w)
			if write != nil {
				write.Transactional = true
				write.Verification = t.Verification
				write.ProducerID = t.ProducerID
				write.ProducerEpoch = t.ProducerEpoch
			}
			return write
		},
		Done: func(err error) { done(each, cmp.Or(err, rejected)) },
	})
}

// EndTransaction writes a transaction marker to a partition of __consumer_offsets and applies it; see
// LocalMarkers.Offsets. It can also fail with the errors of replica.Partition.Append.
func (g *Groups) EndTransaction(partition int32, m Marker, done func(error)) {
	if m.Producer.ID == txn.NoProducerID || m.Producer.Epoch == txn.NoProducerEpoch {
		done(fmt.Errorf("%w: a marker without a producer", ErrCannotWrite))
		return
	}
	g.runtime.Do(partition, Command[*groupShard]{
		Run: func(*groupShard) *Write {
			return &Write{ProducerID: m.Producer.ID, ProducerEpoch: m.Producer.Epoch, TransactionVersion: m.Version,
				Marker: &record.EndTxn{Commit: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch}, Ends: m.Ends}
		},
		Done: done,
	})
}

// Fetch collects the offsets of a group; see group.StateMachine.Fetch. They are valid only if done receives nil.
func (g *Groups) Fetch(r *group.FetchRequest, into group.OffsetCollector, done func(error)) {
	readGroup(g, r.Group, func(m *group.StateMachine, _ string) (struct{}, error) { return struct{}{}, m.Fetch(r, into) },
		func(_ struct{}, err error) { done(err) })
}

// ConsumerHeartbeat handles a heartbeat of the consumer protocol; see group.StateMachine.ConsumerHeartbeat. It first
// validates the request with group.ConsumerHeartbeat.Check.
func (g *Groups) ConsumerHeartbeat(r *group.ConsumerHeartbeat, done func(group.ConsumerResponse, error)) {
	if err := r.Check(g.o.Machine.Config().ConsumerAssignors); err != nil {
		done(group.ConsumerResponse{}, err)
		return
	}
	var result group.ConsumerResponse
	var rejected error
	g.command(r.Group, func(m *group.StateMachine) (w *group.Write) {
		result, w, rejected = m.ConsumerHeartbeat(r)
		return w
	}, func(err error) { done(result, cmp.Or(err, rejected)) })
}

// DescribeConsumers describes a consumer group; see group.StateMachine.DescribeConsumers. It may also fail with
// group.ErrInvalidGroupID.
func (g *Groups) DescribeConsumers(id string, done func(group.ConsumerDescription, error)) {
	g.describeWith((*group.StateMachine).DescribeConsumers, id, done)
}

func (g *Groups) describeWith(describe func(*group.StateMachine, string) (group.ConsumerDescription, error), id string,
	done func(group.ConsumerDescription, error)) {
	if id == "" {
		done(group.ConsumerDescription{}, group.ErrInvalidGroupID)
		return
	}
	readGroup(g, id, describe, done)
}

// DeleteOffsets removes offsets of a group; see group.StateMachine.DeleteOffsets. It can also fail with
// group.ErrInvalidGroupID.
func (g *Groups) DeleteOffsets(id string, topics []group.TopicPartitions, done func(each []error, err error)) {
	if id == "" {
		done(nil, group.ErrInvalidGroupID)
		return
	}
	var each []error
	var rejected error
	g.command(id, func(m *group.StateMachine) (w *group.Write) {
		each, w, rejected = m.DeleteOffsets(id, topics)
		return w
	}, func(err error) { done(each, cmp.Or(err, rejected)) })
}

// Describe describes a classic group; see group.StateMachine.Describe.
func (g *Groups) Describe(id string, done func(group.Description, error)) {
	readGroup(g, id, (*group.StateMachine).Describe, done)
}

// List lists the groups in all partitions that this broker coordinates. It fails with ErrLoading while any of these
// partitions is loading.
func (g *Groups) List(f group.Filter, done func([]group.Listed, error)) {
	collectLists(g.runtime.Partitions(), func(partition int32, result *[]group.Listed, listed func(error)) {
		g.runtime.Read(partition, "", func(s *groupShard) { *result = s.machine.List(f) }, listed)
	}, done)
}

// TopicsCreated records the metadata offset of a topic creation, so that regex subscriptions are resolved again. It
// also removes the offsets that earlier topics of these names have left.
func (g *Groups) TopicsCreated(offset int64, topics map[string]*metadata.Topic) {
	g.topicsCreated.Store(offset)
	created := func(name string) *metadata.Topic { return topics[name] }
	for _, partition := range g.runtime.Partitions() {
		g.runtime.Do(partition, Command[*groupShard]{Run: func(s *groupShard) *Write {
			s.erase(s.machine.EraseRecreated(created, tombstoneBatchBytes))
			return nil
		}})
	}
}

// TopicsDeleted removes the offsets of deleted topics.
func (g *Groups) TopicsDeleted(topics []group.DeletedTopic) {
	for _, partition := range g.runtime.Partitions() {
		g.runtime.Do(partition, Command[*groupShard]{Run: func(s *groupShard) *Write {
			s.erase(s.machine.TopicsDeleted(topics, tombstoneBatchBytes))
			s.forgetSharedTopics(topics)
			return nil
		}})
	}
}
