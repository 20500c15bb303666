package txnrecovery

import (
	"testing"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

type idleScheduler struct{}

func (idleScheduler) Background(task func())                     { task() }
func (idleScheduler) After(time.Duration, func())                {}
func (idleScheduler) Every(time.Duration, time.Duration, func()) {}

// replicasOf returns the partitions of broker 1.
func replicasOf(t *testing.T, image *metadata.Image) *replica.Manager {
	fs := vfs.NewMem()
	dirs, err := logdir.Open(logdir.Options{FS: fs, Dirs: []string{"/data"}, Settings: logdir.DefaultSettings(),
		Clock: time.Now, NewID: func() kafka.UUID { return kafka.UUID{15: 1} }, Scheduler: idleScheduler{},
		Files: filecache.New(fs, 64), Pages: index.NewCache(1 << 20)})
	must.Succeed(t, err)
	must.Succeed(t, dirs.Format("test", 1))
	must.Succeed(t, dirs.Load(t.Context(), func(kafka.TopicPartition, kafka.UUID) logdir.Assignment {
		return logdir.Assignment{}
	}))
	replicas := replica.NewManager(replica.Options{NodeID: 1, Dirs: dirs, Timer: replica.RealTimer,
		TopicConfig: func(*metadata.Image, string) replica.TopicConfig {
			return replica.TopicConfig{Log: commitlog.DefaultConfig(), MinInSyncReplicas: 1}
		}})
	must.Succeed(t, replicas.Apply(metadata.FullDelta(image)))
	return replicas
}

func TestOnlyACommitThatMayBeRepeatedWaits(t *testing.T) {
	d := metadata.NewDelta(metadata.NewImage())
	for id, name := range map[int32]string{1: "a", 2: kafka.TransactionsTopic} {
		topicID := kafka.UUID{byte(id)}
		must.Succeed(t, d.Replay(metadata.Record{Body: &metadata.TopicRecord{Name: name, TopicID: topicID}}))
		must.Succeed(t, d.Replay(metadata.Record{Body: &metadata.PartitionRecord{TopicID: topicID, Leader: id,
			Replicas: []int32{id}, ISR: []int32{id}, Directories: []kafka.UUID{kafka.DirUnassigned}}}))
	}
	replicas := replicasOf(t, d.Image())
	p, commit := replicas.Partitions()[0], coordinator.Marker{Producer: txn.Producer{ID: 7}, Commit: true}
	markers := &coordinator.LocalMarkers{Replicas: replicas, Clock: time.Now}
	markers.Write(commit, []kafka.TopicPartition{p.Name()}, func(errs []error) { must.Succeed(t, errs[0]) })
	batch := record.NewBuilder(record.BuilderOptions{Transactional: true, ProducerID: 7})
	must.Succeed(t, batch.Append(time.Now().UnixMilli(), nil, nil, nil))
	verification, err := p.BeginVerification(7, 0, 0, false)
	must.Succeed(t, err)
	_, err = p.Append(batch.Bytes(), replica.AppendOptions{Verification: verification})
	must.Succeed(t, err)

	r := NewResolver(Node{Replicas: func() *replica.Manager { return replicas }, Clock: time.Now}, nil, markers)
	r.running = true // as if it were busy with an earlier check
	d = metadata.NewDelta(d.Image())
	must.Succeed(t, d.Replay(metadata.Record{Body: &metadata.PartitionChangeRecord{TopicID: kafka.UUID{2}, Leader: -1}}))
	r.Follow(d)
	for _, when := range []string{"before", "during"} {
		for epoch, want := range map[int32]bool{0: false, 2: true} {
			if commit.CoordinatorEpoch = epoch; r.DelaysMarker(p.Name(), commit) != want {
				t.Errorf("%s the check, the commit of coordinator epoch %d waits: %t", when, epoch, !want)
			}
		}
		r.discover()
	}
}

func TestTheNextTransactionV1WaitsForALostMarker(t *testing.T) {
	r := NewResolver(Node{Lifetime: t.Context(), Mux: noderpc.NewMux(1)}, nil, nil)
	aborting := &check{evidence: evidence{state: &producerState{State: txn.PrepareAbort}}}
	if r.resolveFromLogs([]*check{aborting}, coordinatorView{}); r.tracked[txnKey{}].stage != checking {
		t.Error("the producer may continue in the same epoch")
	}
}
