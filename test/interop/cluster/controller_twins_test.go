//go:build oracle

package cluster_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

// twin is one of two controllers that get the same requests. The test plays their brokers.
type twin struct {
	*cluster.Node
	epoch    int32
	image    *metadata.Image
	replaced kafka.UUID     // the incarnation before the last start
	released map[int64]bool // by broker epoch: whether its last heartbeat since that start was told to shut down
}

func (w *twin) incarnation() (id kafka.UUID) {
	for c := range w.image.Controllers() {
		id = c.IncarnationID
	}
	return id
}

func (w *twin) hasLeavingBroker() bool {
	for b := range w.image.Brokers() {
		if b.InControlledShutdown && !b.Fenced {
			return true
		}
	}
	return false
}

// returnsEarly reports whether a new process registers after a clean shutdown, while its last session lasts.
func (w *twin) returnsEarly(req kmsg.Request) bool {
	r, ok := req.(*kmsg.BrokerRegistrationRequest)
	if !ok {
		return false
	}
	last := w.image.Broker(r.BrokerID)
	return last != nil && last.IncarnationID != r.IncarnationID && last.Epoch == r.PreviousBrokerEpoch &&
		w.released[last.Epoch]
}

// leavesBeforeAllAreHeard reports whether a broker asks to be fenced or to shut down while an active one has sent no
// heartbeat since the controller's start.
func (w *twin) leavesBeforeAllAreHeard(req kmsg.Request) bool {
	beat, ok := req.(*kmsg.BrokerHeartbeatRequest)
	if !ok || !beat.WantFence && !beat.WantShutdown {
		return false
	}
	for b := range w.image.Brokers() {
		if _, heard := w.released[b.Epoch]; !heard && b.Active() && b.ID != beat.BrokerID {
			return true
		}
	}
	return false
}

// timeless keeps the controllers from acting by themselves.
var timeless = map[string]string{"broker.session.timeout.ms": "86400000", "broker.heartbeat.interval.ms": "600000",
	"unclean.leader.election.interval.ms": "86400000", "metadata.max.idle.interval.ms": "0",
	"controller.quorum.append.linger.ms": "0", "delegation.token.secret.key": "key"}

// TestSameDecisions compares the responses and the metadata of a Java and a Go controller after each of many random
// requests. After each round, the two programs exchange their directories, which also ends the sessions.
func TestSameDecisions(t *testing.T) {
	t.Parallel()
	var twins [2]*twin
	for i, kind := range []cluster.Program{cluster.Java, cluster.Go} {
		c := cluster.New(t, cluster.Options{Secured: true, Settings: timeless})
		c.Format(t) // with Kafka's tool
		c.Controllers[0].Program = kind
		c.Launch(t)
		twins[i] = &twin{Node: c.Controllers[0], image: metadata.NewImage(), released: map[int64]bool{}}
		twins[i].follow(t)
	}
	sameAnswers(t, twins)
	const steps = 500
	seed := trial.Seed(t)
	for step := range steps * (scenario.RoundCount(t) + 1) {
		if step > 0 && step%steps == 0 {
			twins[0].Program, twins[1].Program = twins[1].Program, twins[0].Program
			for _, w := range twins {
				w.replaced, w.released = w.incarnation(), map[int64]bool{}
				w.Kill(t)
				w.Start(t)
				w.follow(t)
			}
		}
		var req kmsg.Request
		var outcomes [2]string
		before := twins[0].state()
		for i, w := range twins {
			req = dice{rand.New(rand.NewPCG(seed, uint64(step))), w.image}.request(step / 100)
			if create, ok := req.(*kmsg.CreateTopicsRequest); ok && create.ValidateOnly && w.hasLeavingBroker() {
				continue // Kafka may pick that broker, by chance
			}
			if w.returnsEarly(req) {
				continue // Kafka rejects that
			}
			if w.leavesBeforeAllAreHeard(req) {
				continue // Tidemark may move the silent brokers to the ELR
			}
			req.SetVersion(protocol.KafkaRange(req.Key()).Max)
			outcomes[i] = ownValues.ReplaceAllString(answerText(t, w.Conn, req), "")
			if beat, ok := req.(*kmsg.BrokerHeartbeatRequest); ok && strings.Contains(outcomes[i], `"ErrorCode":0,`) {
				w.released[beat.BrokerEpoch] = strings.Contains(outcomes[i], `"ShouldShutdown":true`)
			}
			w.follow(t)
			outcomes[i] += "\n" + w.state()
		}
		if diff := gocmp.Diff(strings.Split(outcomes[0], "\n"), strings.Split(outcomes[1], "\n")); diff != "" {
			t.Fatalf("seed %d, step %d: %T%+[3]v\nin the state\n%s(-%v +%v):\n%s", seed, step, req, before, twins[0], twins[1],
				diff)
		}
	}
	t.Logf("seed %d: %d requests, %d records", seed, steps*(scenario.RoundCount(t)+1), twins[0].image.Offset())
}

// ownValues matches the random ids, offsets and ports in responses, the configs, which come in the order of a hash, and
// the explanation of UNKNOWN_SERVER_ERROR, which only Tidemark gives. It also matches the INVALID_REPLICA_ASSIGNMENT
// that Tidemark returns in place of that error.
var ownValues = regexp.MustCompile(`"(Topi[cd]ID|Configs)":\[[^\]]*\]|"(BrokerEpoch|Port|HighWatermark)":\d+|` +
	`Expected broker epoch[^"]*|-1,"ErrorMessage":(null|"[^"]*")|` +
	`39,"ErrorMessage":"Broker \d+ cannot return to the partition[^"]*"`)

func (w *twin) fetchRequest() *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch = w.epoch, w.image.Offset()+1, max(w.image.Epoch(), 0)
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: [16]byte{15: 1}, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// follow fetches the new records. After a start, it waits until the controller has registered, and so takes requests.
func (w *twin) follow(t *testing.T) {
	cluster.Retry(t, "the metadata of "+w.String(), func(ctx context.Context) error {
		resp, err := w.fetchRequest().RequestWith(ctx, w.Conn)
		if err != nil || len(resp.Topics) == 0 {
			return fmt.Errorf("%+v: %w", resp, err)
		}
		p := &resp.Topics[0].Partitions[0]
		w.epoch = max(w.epoch, p.CurrentLeader.LeaderEpoch)
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true}, p,
			kgo.DefaultDecompressor(), nil)
		loader := metadata.NewLoader(w.image)
		for _, r := range fetched.Records {
			batch := metadata.Batch{BaseOffset: r.Offset, LastOffset: r.Offset, Epoch: r.LeaderEpoch}
			if !r.Attrs.IsControl() {
				decoded, err := metadata.DecodeRecord(r.Value)
				must.Succeed(t, err)
				batch.Records = append(batch.Records, decoded)
			}
			must.Succeed(t, loader.Replay(batch))
		}
		w.image = loader.Publish().Image()
		if p.ErrorCode != 0 || w.image.Offset()+1 != p.HighWatermark || w.incarnation() == w.replaced {
			return fmt.Errorf("at offset %d of %d, error %d", w.image.Offset(), p.HighWatermark, p.ErrorCode)
		}
		return nil
	})
}

func (w *twin) state() string {
	var text strings.Builder
	for registered := range w.image.Brokers() {
		b := *registered
		b.Epoch, b.Features = 0, nil
		fmt.Fprintf(&text, "%+v reported:%v\n", b, b.CordonedLogDirs != nil)
	}
	for topic := range w.image.Topics() {
		for id, p := range topic.Partitions() {
			fmt.Fprintf(&text, "%s-%d %+v\n", topic.Name, id, *p)
		}
	}
	for resource, configs := range w.image.ConfigResources() {
		fmt.Fprintln(&text, resource, configs.Map())
	}
	return text.String()
}

// refusals returns requests that change nothing, most of them wrong in some way.
func (w *twin) refusals(t *testing.T) (all []kmsg.Request) {
	for _, change := range []func(*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition){
		func(*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition) {},
		func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.ClusterID = new("other") },
		func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.Partition = 1 },
		func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset = -1 },
		func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset += 100 },
		func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.CurrentLeaderEpoch++ },
	} {
		req := w.fetchRequest()
		change(req, &req.Topics[0].Partitions[0])
		all = append(all, req)
	}
	// Kafka 4.3.1 fails to encode the errors of a snapshot's partition, so only those of the whole request compare.
	all = append(all, &kmsg.FetchSnapshotRequest{ClusterID: new("other")})
	for kind := range int8(3) {
		all = append(all, &kmsg.DescribeClusterRequest{EndpointType: kind})
	}
	for _, key := range []kmsg.Key{kmsg.AlterPartition, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat,
		kmsg.AllocateProducerIDs, kmsg.AssignReplicasToDirs, kmsg.Envelope} {
		all = append(all, key.Request())
	}
	for _, key := range []kmsg.Key{kmsg.DeleteACLs, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
		kmsg.ListPartitionReassignments, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum, kmsg.UnregisterBroker} {
		all = append(all, envelopeFrom(cluster.AdminUser, scenario.RequestFrom(t, key, repeatable[key])))
	}
	for _, key := range []kmsg.Key{kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.Metadata} {
		inner := scenario.RequestFrom(t, key, cmp.Or(repeatable[key], "{}"))
		all = append(all, envelopeFrom(cluster.AppUser, inner), envelopeFrom(cluster.AdminUser, inner))
	}
	return all
}

func envelopeFrom(user string, inner kmsg.Request) kmsg.Request {
	inner.SetVersion(protocol.KafkaRange(inner.Key()).Max)
	header := protocol.RequestHeader{Key: inner.Key(), Version: inner.GetVersion(), CorrelationID: 7}
	principal := kmsg.DefaultPrincipalData{Type: "User", Name: user}
	return &kmsg.EnvelopeRequest{RequestData: inner.AppendTo(header.AppendTo(nil)),
		RequestPrincipal: principal.AppendTo(nil), ClientHostAddress: []byte{127, 0, 0, 1}}
}

var quorumValues = regexp.MustCompile(`"(LeaderEpoch|Epoch|EndOffset)":\d+|"(…|Cluster authorization failed.)"`)

// sameAnswers sends the rejections with the permissions of a broker and without any.
func sameAnswers(t *testing.T, twins [2]*twin) {
	for _, user := range []string{cluster.NodeUser, cluster.AppUser} {
		var answers [2][]string
		for i, w := range twins {
			conn := w.ConnAs(t, cluster.Login(user))
			for _, req := range w.refusals(t) {
				req.SetVersion(protocol.KafkaRange(req.Key()).Max)
				text := quorumValues.ReplaceAllString(ownValues.ReplaceAllString(answerText(t, conn, req), ""), "")
				answers[i] = append(answers[i], fmt.Sprintf("%T %s", req, text))
			}
		}
		for i, want := range answers[0] {
			if got := answers[1][i]; got != want {
				t.Errorf("request %d as %s:\nKafka    %s\nTidemark %s", i, user, want, got)
			}
		}
	}
}
