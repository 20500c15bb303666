package why_test

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/eventually"
)

func TestProblemsInTheLog(t *testing.T) { play(t, obstacles) }
func TestOffsets(t *testing.T)          { play(t, offsets) }
func TestMembers(t *testing.T)          { play(t, members) }
func TestClients(t *testing.T)          { play(t, clients) }

var obstacles = []scenario{
	{"open-transaction", `stop at offset 2 of 3 because transaction "orders-7"`, all, func(w *fixture) {
		w.expectNote(true)
		w.create(1)
		w.write(ago(0), 2, 10)
		w.commitAs(w.join(nil), 2, -1)
		c := w.beginTransaction(time.Now())
		if !w.faulty {
			w.must(c.EndTransaction(w.Context(), kgo.TryAbort))
		}
	}},
	{"open-transaction", "has been open for", both, func(w *fixture) { // a young one with old timestamps is healthy
		w.expectNote(true)
		w.create(1)
		w.beginTransaction(time.Now().Add(-day))
		w.question.MinDuration = either(w, time.Millisecond, time.Hour)
	}},
	{"record-too-large", "been stuck at offset 5 of orders-0", all, func(w *fixture) {
		w.create(1, "max.message.bytes=9000000")
		w.write(ago(0), 5, 10)
		w.writeAged(2048*kib, 0)
		w.write(ago(0), 5, 10)
		w.commit(either[int64](w, 5, 6))
	}},
	{"damaged-batch", `"billing" is stuck in orders-0 because the batch at offset 1`, both, func(w *fixture) {
		w.create(1)
		w.writeAged(1000, 0, 0, 0)
		w.commit(1)
		w.whileStopped(func() {
			w.edit(w.file(0, layout.Log), either(w, flipMiddle, func(b []byte) []byte { return append(b, b[:40]...) }))
		})
	}},
	{"damaged-batch", "Consumers of orders-0 stop at offset 1", both, func(w *fixture) {
		w.create(1, "segment.ms=3600000")
		w.writeAged(5000, day, day, day, 0)
		w.whileStopped(func() { w.edit(w.file(0, either(w, layout.Log, layout.TimeIndex)), flipMiddle) })
	}},
	{"missing-segment", "Consumers of orders-0 stop at offset 0", both, func(w *fixture) {
		w.create(1)
		w.writeAged(1000, 0, 0, 0)
		w.whileStopped(func() { w.must(os.Truncate(w.file(0, either(w, layout.Log, layout.OffsetIndex)), 0)) })
	}},
	{"offline-partition", "Partition orders-0 is offline", both, func(w *fixture) {
		w.create(2)
		w.writeAged(10, 0)
		w.whileStopped(func() {
			elsewhere := w.TempDir() + "/orders-0"
			w.must(os.Rename(w.folder(), elsewhere))
			w.must(os.Symlink(elsewhere+either(w, ".unmounted", ""), w.folder()))
		})
	}},
	{"offline-partition", "orders-0 is missing", onDisk, func(w *fixture) {
		w.create(2)
		w.writeAged(10, 0)
		if !w.faulty {
			w.done(w.admin.DeleteTopic(w.Context(), w.topic))
		}
		w.node.Stop(w)
		w.must(os.RemoveAll(w.folder()))
	}},
}

func flipMiddle(b []byte) []byte {
	b[len(b)/2] ^= 1
	return b
}

var offsets = []scenario{
	{"recreated-topic", "lost its offsets for orders", both, func(w *fixture) {
		w.create(1)
		w.write(ago(0), 5, 10)
		w.commit(5)
		w.done(w.admin.DeleteTopic(w.Context(), w.topic))
		w.create(1)
		w.write(ago(0), 9, 10)
		if !w.faulty {
			w.commit(2)
		}
	}},
	{"recreated-topic", "has offset 5 for orders-0, which ends at 2", both, func(w *fixture) {
		w.create(1)
		w.write(ago(0), 5, 10)
		w.done(w.admin.DeleteTopic(w.Context(), w.topic))
		w.create(1)
		w.write(ago(0), 2, 10)
		w.commit(either[int64](w, 5, 2)) // from a consumer that did not notice
	}},
	{"offset-deleted", "is at offset 3 of orders-0, but everything before offset 7", both, func(w *fixture) {
		w.create(1)
		w.write(ago(0), 10, 10)
		w.commit(either[int64](w, 3, 7))
		w.done(w.admin.DeleteRecords(w.Context(), kadm.OffsetsList{{Topic: w.topic, At: 7}}.Offsets()))
	}},
	{"offsets-expired", `offsets of group "billing" for orders expired`, both, func(w *fixture) {
		w.start("offsets.retention.check.interval.ms=10")
		w.create(1)
		w.write(ago(0), 10, 10)
		w.commitAs(member{generation: -1}, 4, either[int64](w, 1, -1))
		if !w.faulty {
			w.done(w.admin.DeleteGroup(w.Context(), w.group))
		}
	}},
}

var members = []scenario{
	{"rebalance-loop", "keeps rebalancing, 6 times", all, func(w *fixture) {
		w.create(1)
		for range either(w, 5, 2) {
			w.leave(w.join(nil), "consumer poll timeout has expired.")
		}
		w.join(nil)
	}},
	{"rebalance-loop", "keeps rebalancing", all, func(w *fixture) { // a group that grows is healthy
		w.create(8)
		for i := range 7 {
			w.must(w.beat(strconv.Itoa(i), 0, nil, "uniform"))
			if w.faulty && i > 0 {
				w.must(w.beat(strconv.Itoa(i), -1, nil, "uniform"))
			}
		}
	}},
	{"stuck-rebalance", `Group "billing" has been Assigning for`, both, func(w *fixture) {
		w.create(1)
		w.must(w.beat("a", 0, nil, "uniform"))
		w.must(w.beat("b", 0, nil, "uniform"))
		w.must(w.beat("b", -1, nil, "uniform"))
		time.Sleep(either(w, 30*time.Second, time.Second)) // the next heartbeat of a is due after five seconds
	}},
	{"streams-not-ready", `Streams group "billing" has had no tasks`, both, func(w *fixture) {
		w.create(1)
		w.awaitCoordinator()
		r := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		r.Group, r.MemberID, r.RebalanceTimeoutMillis = w.group, "a", 600_000
		r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{either(w, "absent", w.topic)}}}}
		w.must(kerr.ErrorForCode(w.send(r).(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode))
	}},
	{"dead-letter-topic", `cannot write DLQ records to "dlq.billing", because the topic is not enabled`,
		both, func(w *fixture) {
			w.create(1)
			w.awaitCoordinator()
			w.send(&kmsg.UpdateFeaturesRequest{Version: 2, TimeoutMillis: 60_000,
				FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
					{Feature: "share.version", MaxVersionLevel: 2, UpgradeType: 1}}})
			w.send(&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
				Topic: "dlq.billing", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
					{Name: "errors.deadletterqueue.group.enable", Value: new(either(w, "false", "true"))}}}}})
			w.send(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: w.group,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
					{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.billing")}}}}})
			joined := w.send(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: w.group, MemberID: "a",
				SubscribedTopicNames: []string{w.topic}})
			w.must(kerr.ErrorForCode(joined.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode))
		}},
	{"idle-members", "has 3 members but only 2 partitions", all, func(w *fixture) {
		w.expectNote(true)
		w.create(either[int32](w, 2, 3))
		w.awaitCoordinator()
		for range 3 {
			w.client(kgo.ConsumerGroup(w.group), kgo.ConsumeTopics(w.topic), kgo.Balancers(kgo.RangeBalancer()),
				kgo.HeartbeatInterval(20*time.Millisecond), kgo.RequestRetries(1), kgo.DisableAutoCommit())
		}
		eventually.NoError(w, func() error {
			all, err := w.admin.DescribeGroups(w.Context(), w.group)
			if g := all[w.group]; err == nil && (g.State != "Stable" || len(g.Members) < 3) {
				return fmt.Errorf("the group is %+v", g)
			}
			return err
		})
	}},
	{"never-commits", `Member "app" at 127.0.0.1 of group "billing" has committed nothing`, all, func(w *fixture) {
		w.create(1)
		m := w.join(nil)
		w.write(ago(0), 3, 10)
		w.fetch(11, 0, kib)
		if !w.faulty {
			w.commitAs(m, 3, -1)
		}
	}},
	{"never-commits", "orders-0 has records for it", all, func(w *fixture) {
		w.create(1)
		w.write(ago(0), 3, 10)
		w.commit(either[int64](w, 1, 3))
		w.joinFirst(nil)
	}},
	{"never-commits", "has committed nothing", both, func(w *fixture) { // a share group does not commit
		w.create(1)
		if w.faulty {
			w.joinFirst(nil)
			w.write(ago(0), 3, 10)
			return
		}
		w.write(ago(0), 3, 10)
		w.awaitCoordinator()
		share := func(member string) *kmsg.ShareGroupHeartbeatResponse {
			return w.send(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: w.group, MemberID: member,
				SubscribedTopicNames: []string{w.topic}}).(*kmsg.ShareGroupHeartbeatResponse)
		}
		share("idle")
		eventually.NoError(w, func() error {
			if r := share("busy"); r.Assignment == nil || len(r.Assignment.TopicPartitions) == 0 {
				return fmt.Errorf("the member got no partitions: %+v", r)
			}
			return nil
		})
	}},
	{"stale-static-member", `Static member "pod-1" of group "billing"`, online, func(w *fixture) {
		w.create(1)
		w.join(new("pod-1"))
		w.question.MinDuration = either(w, time.Millisecond, time.Hour)
	}},
	{"stale-static-member", "keeps 2 partitions", all, func(w *fixture) {
		w.create(2)
		w.write(ago(0), 3, 10)
		w.joinFirst(new("pod-1"))
		w.must(w.beat("a", either[int32](w, -2, -1), new("pod-1"), "uniform"))
	}},
}

var clients = []scenario{
	{"acl", `do not let User:ANONYMOUS read topic "orders"`, online, func(w *fixture) {
		tokenFile := w.TempDir() + "/token"
		w.must(os.WriteFile(tokenFile, []byte(token), 0o600))
		w.start("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true", "tidemark.admin.token.file="+tokenFile)
		w.create(1)
		allow := func(user string) {
			w.done(w.admin.CreateACLs(w.Context(), kadm.NewACLs().Topics(w.topic).Allow(user).Operations(kadm.OpRead).
				ResourcePatternType(kadm.ACLPatternLiteral)))
		}
		allow("User:alice")
		w.fetch(11, 0, kib)
		if !w.faulty {
			allow("User:ANONYMOUS")
		}
	}},
	{"quota", "exceeds its quota consumer_byte_rate", online, func(w *fixture) {
		w.expectNote(true)
		w.create(1)
		w.writeAged(100*kib, 0)
		w.done(w.admin.AlterClientQuotas(w.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("app")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: either(w, 1e3, 1e5)}}}}))
		w.fetch(11, 0, 1024*kib)
	}},
	{"no-common-assignor", "assignors [sticky], and the consumer members share [range]", online, func(w *fixture) {
		w.create(1)
		first := w.join(nil)
		w.tryJoin(nil, "sticky")
		if !w.faulty {
			w.leave(first, "replaced")
		}
	}},
	{"no-common-assignor", `does not offer the assignor "sticky"`, online, func(w *fixture) {
		w.create(1)
		if err := w.beat("a", 0, nil, either(w, "sticky", "range")); (err != nil) != w.faulty {
			w.Fatalf("the heartbeat returned %v", err)
		}
	}},
	{"record-too-large", "is 50.1 KiB, but the client's fetch limit is 1.0 KiB", online, func(w *fixture) {
		w.create(1)
		w.writeAged(50*kib, 0)
		for i := range 4 {
			w.fetch(2, 0, kib<<either(w, 0, 2*i)) // a healthy old client raises its limit
		}
	}},
	{"record-too-large", "fetched offset 0 of orders-0 3 times", online, func(w *fixture) {
		w.create(1)
		w.writeAged(50*kib, 0, 0, 0)
		for i := range int64(3) {
			w.fetch(11, either(w, 0, i), kib)
			time.Sleep(w.question.MinDuration)
		}
	}},
}
