package why_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/observe/why"
)

// wantAlarm returns the warning or error with a cause and all the texts.
func (w *fixture) wantAlarm(cause string, texts ...string) why.Finding {
	w.Helper()
	all := w.askBroker().Findings
	for _, f := range all {
		lacks := func(text string) bool { return !strings.Contains(f.Sentence+f.Advice, text) }
		if f.Cause == cause && f.Severity != why.Note && !slices.ContainsFunc(texts, lacks) && lacks("%!") {
			w.Log(f.Sentence, f.Advice)
			return f
		}
	}
	w.Fatalf("want %s with %q in %+v", cause, texts, all)
	return why.Finding{}
}

func (w *fixture) wantNoAlarm() {
	w.Helper()
	for _, f := range w.askBroker().Findings {
		if f.Severity != why.Note {
			w.Errorf("false alarm: %+v", f)
		}
	}
}

func repeat(times int, interval time.Duration, do func()) {
	for range times {
		do()
		time.Sleep(interval)
	}
}

func TestGroupThatNeverFormsIsExplained(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		w.awaitCoordinator()
		repeat(20, time.Second, func() {
			w.send(&kmsg.JoinGroupRequest{Version: 3, Group: w.group, SessionTimeoutMillis: 3000})
		})
		w.question = why.Question{Group: w.group}
		w.wantAlarm("refused-consumer", `"app"`, "JoinGroup", "INVALID_SESSION_TIMEOUT", "session.timeout.ms=3000",
			"group.min.session.timeout.ms=6000")
		if n := strings.Count(w.node.Log(), "INVALID_SESSION_TIMEOUT"); n != 2 {
			t.Errorf("the log has %d lines about the error, want 2", n)
		}
		w.join(nil)
		w.wantNoAlarm()
	})
}

func TestRaisedLimitEndsRejectedWrites(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1, "max.message.bytes=100")
		w.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RequiredAcks(kgo.NoAck()),
			kgo.DisableIdempotentWrite()).ProduceSync(w.Context(), &kgo.Record{Topic: w.topic, Value: make([]byte, kib)})
		time.Sleep(time.Second)
		w.wantAlarm("refused-write", `"orders"`, "max.message.bytes=100")
		w.alter(w.topic, "max.message.bytes", "2000")
		w.write(ago(0), 1, kib)
		w.wantNoAlarm()
	})
}

func (w *fixture) tryCreate(replicas int16) error {
	r := w.send(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: w.topic, NumPartitions: 1, ReplicationFactor: replicas}}})
	return kerr.ErrorForCode(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

func TestOnlyRepeatedAdminErrorsRaiseAnAlarm(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.start()
		w.awaitCoordinator()
		_ = w.tryCreate(3)
		w.wantNoAlarm()
		w.awaitResponse("topic=orders", "INVALID_REPLICATION_FACTOR")
		repeat(5, 5*time.Second, func() { _ = w.tryCreate(3) })
		w.wantAlarm("refused-request", "CreateTopics", `"orders"`)
		w.must(w.tryCreate(1))
		repeat(20, 4*time.Second, func() {
			_ = w.tryCreate(1)
			w.send(&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{"typo"}})
		})
		w.wantNoAlarm()
		w.awaitResponse("group=typo", "there is no group")
	})
}

func TestAdminFollowsACLAdvice(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.startWithACLs()
		describe := func() int16 {
			return w.send(&kmsg.DescribeConfigsRequest{Version: 2, Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: w.topic}},
			}).(*kmsg.DescribeConfigsResponse).Resources[0].ErrorCode
		}
		repeat(5, 5*time.Second, func() { describe() })
		w.paste(commandsOf(w.wantAlarm("refused-request", "TOPIC_AUTHORIZATION_FAILED"))[0])
		w.must(kerr.ErrorForCode(describe()))
		w.wantNoAlarm()
	})
}

func TestWrongProtocolIsExplainedUntilItStops(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		repeat(3, time.Second, func() {
			w.send(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
			conn, err := w.network.DialContext(w.Context(), "tcp", w.address)
			w.must(err)
			defer conn.Close()
			w.done(conn.Write([]byte("\x00\x00\x00\x0b\x00\x03\x00\x01\x00\x00\x00\x00\x00\x01x"))) // Metadata without a body
			_, _ = conn.Read(make([]byte, 1))
		})
		w.wantAlarm("refused-request", "ILLEGAL_SASL_STATE", "security.protocol=PLAINTEXT")
		w.wantAlarm("refused-connection", `Metadata request of client "x"`)
		w.write(ago(0), 1, 10)
		time.Sleep(time.Minute)
		w.wantNoAlarm()
	})
}

func TestRejectedBrokerConfigIsNotRemembered(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.start()
		repeat(5, 5*time.Second, func() {
			w.send(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "max.connections", Value: new("hunter2")}}}}})
		})
		if f := w.wantAlarm("refused-request", "AlterConfigs"); strings.Contains(f.Sentence, "hunter2") {
			t.Error(f.Sentence)
		}
	})
}

func TestChangeOfAStaticConfigIsExplained(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.start()
		w.send(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "broker.rack", Value: new("a")}}}}})
		w.awaitResponse("about=cluster", "dynamically: [broker.rack]")
	})
}

func TestEachDeniedResourceIsCountedOnce(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.startWithACLs()
		repeat(5, 5*time.Second, func() {
			w.send(&kmsg.DescribeConfigsRequest{Version: 2, Resources: []kmsg.DescribeConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "a"},
				{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "b"},
				{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}}})
		})
		w.wantAlarm("refused-request", " 5 times", "TOPIC_AUTHORIZATION_FAILED", "--topic a")
		w.wantAlarm("refused-request", " 5 times", "TOPIC_AUTHORIZATION_FAILED", "--topic b")
		w.wantAlarm("refused-request", " 5 times", "GROUP_AUTHORIZATION_FAILED", "--group g")
	})
}

func TestDenialThatOnlyFiltersAResponseIsNoIncident(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.startWithAuthorizer()
		w.commit(0)
		w.beginTransaction(time.Now())
		id := w.send(kmsg.NewPtrListTransactionsRequest()).(*kmsg.ListTransactionsResponse).
			TransactionStates[0].TransactionalID
		hide := func(acls *kadm.ACLBuilder) {
			w.done(w.admin.CreateACLs(w.Context(),
				acls.Allow("User:other").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)))
		}
		hide(kadm.NewACLs().Topics(w.topic))
		repeat(5, 5*time.Second, func() {
			offsets := w.send(&kmsg.OffsetFetchRequest{Version: 7, Group: w.group}).(*kmsg.OffsetFetchResponse)
			described := w.send(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
			if len(offsets.Topics)+len(described.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].Topics) > 0 {
				t.Fatal("the topic is not hidden")
			}
		})
		hide(kadm.NewACLs().TransactionalIDs(id))
		repeat(5, 5*time.Second, func() { w.send(kmsg.NewPtrListTransactionsRequest()) })
		w.question.MinDuration = time.Hour
		w.wantNoAlarm()
	})
}
