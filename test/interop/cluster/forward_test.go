//go:build oracle

package cluster

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/proc"
)

// otherLogins makes nodes reach the controller with a certificate and OAUTHBEARER, and each other with PLAIN.
var otherLogins = map[string]string{
	"sasl.mechanism.controller.protocol":                 "OAUTHBEARER",
	"listener.name.controller.sasl.enabled.mechanisms":   "OAUTHBEARER",
	"listener.name.controller.ssl.client.auth":           "required",
	"listener.name.controller.connections.max.reauth.ms": "8000",
	"listener.name.controller.oauthbearer.sasl.jaas.config": "org.apache.kafka.common.security.oauthbearer." +
		`OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="node";`,

	"sasl.mechanism.inter.broker.protocol":         "PLAIN",
	"listener.name.broker.sasl.enabled.mechanisms": "PLAIN",
	"listener.name.broker.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule " +
		`required username="node" password="secret" user_node="secret";`,
}

func TestRemoteController(t *testing.T) {
	t.Parallel()
	settings := map[string]string{"broker.session.timeout.ms": "600000", "replica.lag.time.max.ms": "600000",
		"delegation.token.secret.key": "key", "metadata.log.max.record.bytes.between.snapshots": "1000",
		"offsets.topic.replication.factor": "2", "tidemark.api.versions": "kafka"}
	maps.Copy(settings, otherLogins)
	c := Start(t, Options{Brokers: []Kind{Java, Go}, Secured: true, Settings: settings})
	ours := c.Broker(2)
	t.Run("replication", func(t *testing.T) {
		c.CreateTopic(t, "a", map[string]string{"min.insync.replicas": "2"}, []int32{1, 2}, []int32{2, 1})
		ctx, cancel := context.WithTimeout(t.Context(), proc.Patience)
		defer cancel()
		must(t, c.Client(t).ProduceSync(ctx, &kgo.Record{Topic: "a"}, &kgo.Record{Topic: "a", Partition: 1}).FirstErr())
	})
	t.Run("same answers", func(t *testing.T) { forwardsLikeKafka(t, c.Broker(1), ours) })
	t.Run("token and ACL", func(t *testing.T) { forwardsTheClientsIdentity(t, ours) })
	t.Run("topics of a streams group", func(t *testing.T) { createsStreamsTopics(t, ours) })
	t.Run("voter id", func(t *testing.T) { refusesVoterID(t, c) })
	t.Run("refetched log", func(t *testing.T) { kafkaTakesARefetchedLog(t, c, ours) })
}

func (n *Node) connAs(t *testing.T, user scram.Auth) *peer.Conn {
	d := n.cluster.security.dialer()
	d.SASL = user.AsSha256Mechanism()
	conn := d.To(n.Addr, proc.Patience)
	t.Cleanup(conn.Close)
	return conn
}

// requestFrom builds a request from the JSON form of its fields.
func requestFrom(t *testing.T, key kmsg.Key, fields string) kmsg.Request {
	req, decoder := key.Request(), json.NewDecoder(strings.NewReader(fields))
	decoder.DisallowUnknownFields()
	must(t, decoder.Decode(req))
	return req
}

const (
	createACL = `{"ResourceType": "TOPIC", "ResourceName": "own", "ResourcePatternType": "PREFIXED",
		"Principal": "User:%s", "Host": "127.0.0.1", "Operation": "ALL", "PermissionType": "ALLOW"}`
	configChanges = `{"ValidateOnly": true, "Resources": [
		{"ResourceType": "TOPIC", "ResourceName": "a", "Configs": [{"Name": "retention.ms", "Value": "1"}]},
		{"ResourceType": "TOPIC", "ResourceName": "b", "Configs": [{"Name": "retention.ms"}]},
		{"ResourceType": "TOPIC", "ResourceName": "c", "Configs": [{"Name": "retention.ms", "Value": "x"}]},
		{"ResourceType": "TOPIC", "ResourceName": "d", "Configs": [{"Name": "retention.ms", "Value": "1"}]}]}`
)

// repeatable holds a request for each forwarded API. Sending one twice gives the same answer.
var repeatable = map[kmsg.Key]string{
	kmsg.CreateTopics:               `{"Topics": [{"Topic": "a", "NumPartitions": 1, "ReplicationFactor": 1}]}`,
	kmsg.DeleteTopics:               `{"TopicNames": ["b"], "Topics": [{"Topic": "b"}]}`,
	kmsg.CreateACLs:                 fmt.Sprintf(`{"Creations": [`+createACL+`]}`, "x"),
	kmsg.DeleteACLs:                 fmt.Sprintf(`{"Filters": [`+createACL+`]}`, "y"),
	kmsg.AlterConfigs:               configChanges,
	kmsg.IncrementalAlterConfigs:    configChanges,
	kmsg.CreatePartitions:           `{"Topics": [{"Topic": "a", "Count": 1}]}`,
	kmsg.CreateDelegationToken:      `{"Renewers": [{"PrincipalType": "Group", "PrincipalName": "g"}]}`,
	kmsg.RenewDelegationToken:       `{"HMAC": "AAAA"}`,
	kmsg.ExpireDelegationToken:      `{"HMAC": "AAAA"}`,
	kmsg.ElectLeaders:               `{"Topics": [{"Topic": "a", "Partitions": [0, 9]}]}`,
	kmsg.AlterPartitionAssignments:  `{"Topics": [{"Topic": "a", "Partitions": [{"Replicas": [9]}]}]}`,
	kmsg.ListPartitionReassignments: `{}`,
	kmsg.AlterClientQuotas:          `{"Entries": [{"Entity": [{"Type": "user"}], "Ops": [{"Key": "x"}]}]}`,
	kmsg.AlterUserSCRAMCredentials:  `{"Deletions": [{"Name": "x", "Mechanism": 1}]}`,
	kmsg.DescribeQuorum:             `{"Topics": [{"Topic": "a", "Partitions": [{}]}]}`,
	kmsg.UpdateFeatures: `{"FeatureUpdates": [{"Feature": "share.version",
		"MaxVersionLevel": 1, "UpgradeType": 1}]}`,
	kmsg.UnregisterBroker: `{"BrokerID": 9}`,
	kmsg.AddRaftVoter:     `{"VoterID": 9}`,
	kmsg.RemoveRaftVoter:  `{"VoterID": 9}`,
}

// requestDump matches the part of a refusal in which Kafka prints the connection.
var requestDump = regexp.MustCompile(`Request Request\([^"]*`)

// forwardsLikeKafka sends every version of every forwarded API through both brokers, with and without rights.
func forwardsLikeKafka(t *testing.T, kafka, ours *Node) {
	for _, user := range []string{adminUser, appUser} {
		conns := []*peer.Conn{kafka.connAs(t, login(user)), ours.connAs(t, login(user))}
		var versions [2][]kmsg.ApiVersionsResponseApiKey
		for i, conn := range conns {
			resp, err := conn.RequestPinned(t.Context(), kmsg.NewPtrApiVersionsRequest())
			must(t, err)
			versions[i] = slices.DeleteFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys,
				func(k kmsg.ApiVersionsResponseApiKey) bool { return repeatable[kmsg.Key(k.ApiKey)] == "" })
		}
		if !reflect.DeepEqual(versions[0], versions[1]) || len(versions[0]) != len(repeatable) {
			t.Fatalf("Kafka advertises %v, Tidemark %v", versions[0], versions[1])
		}
		for _, k := range versions[0] {
			for version := k.MinVersion; version <= k.MaxVersion; version++ {
				wantSameAnswer(t, conns[0], conns[1], kmsg.Key(k.ApiKey), version)
			}
		}
	}
}

// wantSameAnswer sends a request of repeatable through both brokers.
func wantSameAnswer(t *testing.T, kafka, ours *peer.Conn, key kmsg.Key, version int16) {
	t.Helper()
	req := requestFrom(t, key, repeatable[key])
	req.SetVersion(version)
	retry(t, "equal answers", func(context.Context) error { // either request may time out
		if want, got := answerText(t, kafka, req), answerText(t, ours, req); got != want {
			return fmt.Errorf("%T:\nKafka    %s\nTidemark %s", req, want, got)
		}
		return nil
	})
}

func answerText(t *testing.T, conn *peer.Conn, req kmsg.Request) string {
	resp, err := conn.RequestPinned(t.Context(), req)
	must(t, err)
	text, err := json.Marshal(resp)
	must(t, err)
	return requestDump.ReplaceAllString(string(text), "…")
}

// createsStreamsTopics joins a streams group until it gets tasks, for which the controller must create its changelog.
// It tries one group of each partition of __consumer_offsets, because the broker leads only some of them.
func createsStreamsTopics(t *testing.T, n *Node) {
	attempt := 0
	retry(t, "a task of a streams group", func(ctx context.Context) error {
		attempt++
		group := fmt.Sprint("app", attempt%3)
		if _, err := n.Conn.Request(ctx, &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}); err != nil {
			return err // this request creates the offsets topic
		}
		r, err := n.Conn.Request(ctx, requestFrom(t, kmsg.StreamsGroupHeartbeat, `{"Group": "`+group+`", "MemberID": "m",
			"RebalanceTimeoutMillis": 60000, "ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": [], "Topology":
			{"Subtopologies": [{"SourceTopics": ["a"],
			"StateChangelogTopics": [{"Topic": "store", "ReplicationFactor": 2}]}]}}`))
		if err == nil && len(r.(*kmsg.StreamsGroupHeartbeatResponse).ActiveTasks) == 0 {
			err = fmt.Errorf("%+v", r)
		}
		return err
	})
}

// forwardsTheClientsIdentity uses a delegation token and an ACL that is bound to the client's address.
func forwardsTheClientsIdentity(t *testing.T, n *Node) {
	_, err := n.Conn.Request(t.Context(),
		requestFrom(t, kmsg.CreateACLs, fmt.Sprintf(`{"Creations": [`+createACL+`]}`, appUser)))
	must(t, err)
	owner := n.connAs(t, login(appUser))
	token, err := kmsg.NewPtrCreateDelegationTokenRequest().RequestWith(t.Context(), owner)
	must(t, err)
	must(t, kerr.ErrorForCode(token.ErrorCode))
	holder := n.connAs(t, scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC),
		IsToken: true})
	retry(t, "the automatic creation of a topic", func(ctx context.Context) error {
		req := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("own")}}}
		m, err := req.RequestWith(ctx, holder)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(m.Topics[0].ErrorCode)
	})
	expire := func(conn *peer.Conn) error {
		req := kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: -1}
		resp, err := req.RequestWith(t.Context(), conn)
		must(t, err)
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	if err := expire(holder); !errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
		t.Errorf("the token's holder ends it: %v", err)
	}
	retry(t, "the controller to know the token", func(context.Context) error { return expire(owner) })
	for _, event := range []string{"ACL created", "delegation token created", "delegation token expired"} {
		n.awaitOutput(t, event)
	}
}
