//go:build synctests

package reports

import (
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/simnet"
)

func TestConsumers(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := startBroker(t, nw, roomyDisk, "offsets.topic.num.partitions=3", "allow.everyone.if.no.acl.found=true",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"tidemark.admin.token.file="+certs.File(t, []byte(adminToken)))
		var reports []report
		for _, reproduce := range []func(*testing.T, *server) report{allIsRead, consumerDroppedOut, commitOneShort,
			filteredRecordsNotCommitted, offsetCompactedAway, sharedGroupID, onlyPartitionZero, startAtTheEnd,
			overtakenByRetention, noRightForTheGroup, killedPredecessor, blockedOnEmptyPartitions, wrongBootstrapAddress,
			endlessRejoin, processingOutlastsSession} {
			reports = append(reports, reproduce(t, n))
		}
		check(t, n, reports...)
	})
}

// https://github.com/dpkp/kafka-python/issues/1556
// A consumer gets nothing until a new record is written, because its group has committed all the old ones.
func allIsRead(t *testing.T, n *server) report {
	n.createTopic(t, "events", 1)
	n.write(t, records{topic: "events", count: 20, age: time.Hour})
	n.consume(t, "handlers", "events")
	n.awaitCommit(t, "handlers", "events", 20)
	return report{name: "all is read", about: aboutGroup("handlers"),
		facts: []string{"handlers", `no lag|caught up|read (all|every)|at the end|nothing (left )?to read|lag (of|is) 0`}}
}

// https://github.com/dpkp/kafka-python/issues/1554
// A deadlock in the client takes the only consumer out of its group, which is left 3324 records behind.
func consumerDroppedOut(t *testing.T, n *server) report {
	n.createTopic(t, "samples", 1)
	n.write(t, records{topic: "samples", count: 4393 + 3324, age: time.Hour})
	m := n.join(t, "analysis", "samples", 0)
	m.commit(t, 4393)
	m.leave(t)
	return report{name: "consumer dropped out", about: aboutGroup("analysis"),
		facts: []string{"analysis", `no (running |active )?(member|consumer)|is empty`, `3\D?324`}}
}

// https://github.com/oleksiyk/kafka/issues/125
// The lag never reaches 0, because the client commits the offset of the last record instead of the next.
func commitOneShort(t *testing.T, n *server) report {
	n.createTopic(t, "pipeline", 3)
	for p := range int32(3) {
		n.write(t, records{topic: "pipeline", partition: p, count: 50, age: time.Hour})
	}
	m := n.join(t, "classifier", "pipeline", 0, 1, 2)
	m.fetch(0, 0, 1, 2)
	m.commit(t, 49)
	m.stay(t, 50, 0, 1, 2)
	return report{name: "commit one short", about: aboutGroup("classifier"),
		facts: []string{"classifier", `(one|1) (record )?(short|below|before)|off by one|plus (one|1)|next offset`}}
}

// https://portfolio-rishabh-rahul.web.app/post/the-600-million-offset-trap
// The lag exceeds what the topic holds. The consumer keeps up, but never acknowledges records that its filter drops.
func filteredRecordsNotCommitted(t *testing.T, n *server) report {
	n.createTopic(t, "tenants", 1)
	n.write(t, records{topic: "tenants", count: 1000, age: time.Hour})
	m := n.join(t, "filter", "tenants", 0)
	m.commit(t, 10)
	m.fetch(10, 0)
	n.expire(t, "tenants", 900)
	m.stay(t, 1000, 0)
	return report{name: "filtered records not committed", about: aboutGroup("filter"),
		facts: []string{"tenants", `not commit|never.commits|offset-deleted`}}
}

// https://github.com/tulios/kafkajs/issues/562
// Compaction has removed the record at a consumer's offset, and the client asks for that offset again and again.
func offsetCompactedAway(t *testing.T, n *server) report {
	n.createTopic(t, "accounts", 1, "cleanup.policy=compact", "segment.ms=60000", "min.cleanable.dirty.ratio=0.01")
	key := func(i int) string { return strconv.Itoa(min(i, 7)) } // offsets 7 to 19 are overwritten
	n.write(t, records{topic: "accounts", count: 21, age: 2 * time.Hour, key: key, size: 100})
	n.write(t, records{topic: "accounts", count: 5, age: time.Hour, key: func(i int) string { return key(i) + "b" }})
	m := n.join(t, "replay", "accounts", 0)
	eventually.True(t, "compaction", func() bool {
		size := len(m.fetch(0, 0))
		return size > 0 && size < 21*100
	})
	m.commit(t, 7)
	m.stay(t, 7, 0)
	return report{name: "offset compacted away", about: aboutGroup("replay"),
		facts: []string{"accounts", `offset 7\b`, "compact"}, beside: []string{"never-commits"}}
}

// https://github.com/confluentinc/parallel-consumer/issues/96
// Two different consumers have the same group id by mistake, and the other one gets the records.
func sharedGroupID(t *testing.T, n *server) report {
	n.createTopic(t, "jobs", 1)
	n.write(t, records{topic: "jobs", count: 20})
	n.consume(t, "workers", "jobs", kgo.ClientID("first"))
	n.awaitCommit(t, "workers", "jobs", 20)
	n.consume(t, "workers", "jobs", kgo.ClientID("second"))
	n.awaitGroup(t, "workers", "Stable", 2)
	return report{name: "shared group id", about: aboutGroup("workers"),
		facts: []string{"workers", `idle|no partition|without (a )?partition`}}
}

// https://github.com/SOHU-Co/kafka-node/issues/534
// A consumer without a group reads only partition 0, and the records are in the others.
func onlyPartitionZero(t *testing.T, n *server) report {
	n.createTopic(t, "queue", 4)
	for p := range int32(3) {
		n.write(t, records{topic: "queue", partition: p + 1, count: 5, age: time.Hour})
	}
	m := &member{ctx: t.Context(), client: n.connect(t), topic: "queue"}
	keep(t, pace, func() { m.fetch(0, 0) })
	return report{name: "only partition 0", about: aboutTopic("queue"),
		facts: []string{`(queue-|partition )0\b[^.]*(empty|no records)|only[^.]*(queue-|partition )0\b`}}
}

// https://github.com/confluentinc/confluent-kafka-python/issues/1158
// A new group with auto.offset.reset=latest skips what the topic holds.
func startAtTheEnd(t *testing.T, n *server) report {
	n.createTopic(t, "greetings", 1)
	n.write(t, records{topic: "greetings", count: 20, age: time.Hour})
	n.consume(t, "newcomer", "greetings", kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	n.awaitGroup(t, "newcomer", "Stable", 1)
	return report{name: "start at the end", about: aboutGroup("newcomer"),
		facts: []string{"newcomer", `auto\.offset\.reset`}}
}

// https://github.com/segmentio/kafka-go/issues/365
// Retention overtakes a slow consumer, which then stops reading.
func overtakenByRetention(t *testing.T, n *server) report {
	n.createTopic(t, "objects", 1)
	n.write(t, records{topic: "objects", count: 1000, age: time.Hour})
	m := n.join(t, "indexer", "objects", 0)
	m.commit(t, 123)
	n.expire(t, "objects", 456)
	m.stay(t, 123, 0)
	return report{name: "overtaken by retention", about: aboutGroup("indexer"),
		facts: []string{"objects", "123", "456", "deleted|retention"}}
}

// https://github.com/confluentinc/confluent-kafka-python/issues/250
// A consumer may read its topic, but no ACL gives it its group.
func noRightForTheGroup(t *testing.T, n *server) report {
	n.createTopic(t, "machines", 1)
	n.write(t, records{topic: "machines", count: 20, age: time.Hour})
	eventually.NoError(t, func() error {
		created, err := n.adm.CreateACLs(t.Context(),
			kadm.NewACLs().Groups("factory").ResourcePatternType(kadm.ACLPatternLiteral).
				Allow("User:other").AllowHosts("*").Operations(kadm.OpRead))
		if err != nil {
			return err
		}
		return created[0].Err
	})
	client, find := n.connect(t), kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"factory"}}
	keep(t, pace, func() { _, _ = find.RequestWith(t.Context(), client.Broker(1)) })
	return report{name: "no right for the group", about: aboutGroup("factory"),
		facts: []string{"factory", "ANONYMOUS", "acl"}}
}

// https://github.com/tulios/kafkajs/issues/701
// A restarted consumer gets no partitions until the session of its killed predecessor ends.
func killedPredecessor(t *testing.T, n *server) report {
	n.createTopic(t, "tracking", 1)
	n.write(t, records{topic: "tracking", count: 20, age: time.Hour})
	n.join(t, "tracker", "tracking", 0).commit(t, 10)
	n.consume(t, "tracker", "tracking", kgo.ClientID("successor"))
	n.awaitGroup(t, "tracker", "PreparingRebalance", 2)
	return report{name: "killed predecessor", about: aboutGroup("tracker"),
		facts: []string{"tracker-app", "no heartbeat", "session"}, beside: []string{"stuck-rebalance"}}
}

// https://github.com/dpkp/kafka-python/issues/327
// Only one of four partitions has records, and the client waits on the three empty ones. That client joined no group;
// this one does, as today's would.
func blockedOnEmptyPartitions(t *testing.T, n *server) report {
	n.createTopic(t, "source", 4)
	n.write(t, records{topic: "source", partition: 2, count: 20, age: time.Hour})
	n.join(t, "simple", "source", 0, 1, 2, 3).stay(t, 0, 0, 1, 3)
	return report{name: "blocked on empty partitions", about: aboutGroup("simple"),
		facts: []string{"source-2", "simple-app"}}
}

// https://github.com/cakesolutions/scala-kafka-client/issues/109
// A consumer with a wrong bootstrap address prints nothing. All that a broker can know is that nobody has come.
func wrongBootstrapAddress(t *testing.T, n *server) report {
	n.createTopic(t, "anything", 1)
	n.write(t, records{topic: "anything", count: 20, age: time.Hour})
	return report{name: "wrong bootstrap address", about: aboutTopic("anything"),
		facts: []string{"anything", `no (consumer|group|client)|nobody`}}
}

// https://github.com/easy-swoole/kafka/issues/17
// A member joins again and again with changed metadata, so its group does nothing but rebalance.
func endlessRejoin(t *testing.T, n *server) report {
	n.createTopic(t, "users", 1)
	n.write(t, records{topic: "users", count: 20, age: time.Hour})
	m := n.join(t, "center", "users", 0)
	m.commit(t, 10)
	keep(t, pace, func() {
		m.userData = strconv.AppendInt(nil, int64(m.generation), 10)
		_ = m.rejoin() // the next one follows anyway
	})
	return report{name: "endless rejoin", about: aboutGroup("center"),
		facts: []string{"center-app", "rebalanc"}, beside: []string{"rebalance-loop"}}
}

// https://github.com/dpkp/kafka-python/issues/987
// A consumer gets the same records forever: it loses its membership while it works on them, and its commit is rejected.
func processingOutlastsSession(t *testing.T, n *server) report {
	n.createTopic(t, "resumes", 1)
	n.write(t, records{topic: "resumes", count: 2, age: time.Hour})
	m := n.join(t, "parser", "resumes", 0)
	m.leave(t)
	m.session = 2 * pace
	keep(t, pace, func() {
		described, err := n.adm.DescribeGroups(t.Context(), "parser")
		if err != nil || len(described["parser"].Members) > 0 {
			return // it works on until its session has ended
		}
		_ = m.tryCommit(2) // rejected
		if m.rejoin() == nil {
			m.fetch(0, 0)
		}
	})
	return report{name: "processing outlasts the session", about: aboutGroup("parser"),
		facts: []string{"parser", `session|heartbeat|max\.poll`}}
}
