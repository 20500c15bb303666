//go:build oracle

package clients

import (
	"encoding/base64"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/kdc"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
)

// guardedBroker is Kafka or Tidemark with every type of listener and every mechanism.
type guardedBroker struct {
	*pair.Setup
	name  string
	judge *judge
	tap   *tap // in front of the listener RENEW
	ways  []way
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *secrets) brokerSettings(t *testing.T) map[string]string {
	const modules = "org.apache.kafka.common.security."
	const scramModule = modules + "scram.ScramLoginModule required;"
	plainModule := modules + "plain.PlainLoginModule required user_" + user + "=" + password
	for _, c := range loginClients {
		plainModule += " user_" + c.name + "=" + password
	}
	all := map[string]string{
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found": "true",
		"ssl.principal.mapping.rules":    "RULE:^CN=(.*)$/$1/",
		"sasl.enabled.mechanisms":        "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER,GSSAPI",
		"sasl.kerberos.service.name":     "kafka",
		"delegation.token.secret.key":    "token-secret",
		"quota.window.num":               "2",

		"listener.name.mutual.ssl.client.auth":               "required",
		"listener.name.renew.sasl.enabled.mechanisms":        "SCRAM-SHA-512",
		"listener.name.renew.scram-sha-512.sasl.jaas.config": scramModule,
		"listener.name.renew.connections.max.reauth.ms":      "2000",
	}
	maps.Copy(all, s.ca.Settings(t, certs.PKCS12, s.ca.Issue(t, "broker")))
	for _, listener := range []string{"sasl_plaintext", "sasl_ssl"} {
		maps.Copy(all, s.issuer.BrokerSettings(listener))
		for mechanism, text := range map[string]string{
			"plain":         plainModule + ";",
			"scram-sha-256": scramModule, "scram-sha-512": scramModule, "gssapi": kdc.JAAS(kdc.Service, s.brokerKeytab),
		} {
			all["listener.name."+listener+"."+mechanism+".sasl.jaas.config"] = text
		}
	}
	return all
}

// startBroker starts "kafka" or "tidemark", and creates the user, a delegation token, the topics and their ACLs.
func (s *secrets) startBroker(t *testing.T, name string) *guardedBroker {
	b := &guardedBroker{name: name, Setup: pair.NewSetup(t, map[string]string{"SSL": "SSL", "MUTUAL": "SSL",
		"SASL_PLAINTEXT": "SASL_PLAINTEXT", "SASL_SSL": "SASL_SSL", "RENEW": "SASL_PLAINTEXT"}, s.brokerSettings(t))}
	b.tap = startTap(t, b.Addr("RENEW"))
	b.Settings["advertised.listeners"] = strings.Replace(b.Settings["advertised.listeners"],
		"RENEW://"+b.Addr("RENEW"), "RENEW://"+b.tap.addr, 1)
	if name == "kafka" || pair.Twin() {
		b.StartKafka(t, oracle.Get(t, oracle.Version).WithOptions(t, s.javaOptions()...))
	} else {
		b.StartTidemark(t, "KRB5_CONFIG="+s.kdc.Config, "KAFKA_OPTS="+s.kdc.JavaOption())
	}
	b.judge = newJudge(t, b.Addr("PLAINTEXT"))
	b.judge.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	b.createACLs(t)
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha512, kadm.ScramSha256} {
		altered, err := b.judge.admin.AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: 4096, Password: password}})
		must(t, err)
		must(t, altered.Error())
	}
	owner := b.awaitLogin(t, scram.Auth{User: user, Pass: password})
	token, err := owner.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
	must(t, err)
	hmac := base64.StdEncoding.EncodeToString(token.HMAC)
	b.awaitLogin(t, scram.Auth{User: token.TokenID, Pass: hmac, IsToken: true})
	b.ways = s.ways(t, b, token.TokenID, hmac)
	b.createTopics(t)
	return b
}

// createACLs lets only the principal in the name of a topic read and write it. The judge may describe all topics.
func (b *guardedBroker) createACLs(t *testing.T) {
	for _, acl := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics(user + "-").Allow("User:" + user).Operations(kadm.OpAll),
		kadm.NewACLs().Topics(user + "-").Allow("User:ANONYMOUS").Operations(kadm.OpDescribe),
		kadm.NewACLs().Topics("ANONYMOUS-").Allow("User:ANONYMOUS").Operations(kadm.OpAll),
	} {
		created, err := b.judge.admin.CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternPrefixed))
		must(t, err)
		must(t, created[0].Err)
	}
}

// awaitLogin waits until the broker accepts a new credential.
func (b *guardedBroker) awaitLogin(t *testing.T, auth scram.Auth) *kadm.Client {
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("SASL_PLAINTEXT")), kgo.SASL(auth.AsSha256Mechanism()))
	must(t, err)
	t.Cleanup(c.Close)
	eventually.NoError(t, func() error { return c.Ping(t.Context()) })
	return kadm.NewClient(c)
}

// createTopics creates a topic for each cell, and waits until they and the group coordinator are ready.
func (b *guardedBroker) createTopics(t *testing.T) {
	var topics []string
	for _, c := range loginClients {
		topics = append(topics, renewalTopic(c.name))
		for _, w := range b.ways {
			topics = append(topics, w.topic(c.name))
		}
	}
	created, err := b.judge.admin.CreateTopics(t.Context(), 1, 1, nil, topics...)
	must(t, err)
	must(t, created.Error())
	eventually.NoError(t, func() error {
		ends, err := b.judge.admin.ListEndOffsets(t.Context(), topics...)
		return errors.Join(err, ends.Error(), b.judge.admin.FindGroupCoordinators(t.Context(), "any").Error())
	})
}
