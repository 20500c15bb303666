//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/issuer"
	"tidemark/test/harness/kdc"
)

// The nodes find the realm through the environment, so this test cannot run in parallel.
func TestKerberosBetweenNodes(t *testing.T) {
	realm := kdc.Start(t)
	t.Setenv("KAFKA_OPTS", realm.JavaOption())
	t.Setenv("JAVA_TOOL_OPTIONS", realm.JavaOption())
	const principal = "kafka/localhost"
	c := Start(t, Options{Brokers: []Kind{Go}, Settings: map[string]string{
		"listener.security.protocol.map":                   "CONTROLLER:SASL_PLAINTEXT,BROKER:PLAINTEXT,CLIENT:PLAINTEXT",
		"sasl.kerberos.service.name":                       "kafka",
		"listener.name.controller.gssapi.sasl.jaas.config": kdc.JAAS(principal, realm.Keytab(t, principal)),
	}})
	c.CreateTopic(t, "a", nil, []int32{1})
}

const loginsBetweenNodes = "CONTROLLER:SASL_PLAINTEXT,BROKER:SASL_PLAINTEXT,CLIENT:PLAINTEXT"

// useNewConnections needs logins for forwarding, fetchers and markers, and at a restarted controller.
func (c *Cluster) useNewConnections(t *testing.T) {
	c.CreateTopic(t, "a", map[string]string{"min.insync.replicas": "2"}, []int32{1, 2}, []int32{2, 1})
	client := c.Client(t, kgo.TransactionalID("a"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}, &kgo.Record{Topic: "a", Partition: 1}).FirstErr())
	must(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	c.Controllers[0].Kill(t)
	c.Controllers[0].Start(t)
	c.CreateTopic(t, "b", nil, []int32{1, 2})
}

func startWithLogins(t *testing.T, settings map[string]string) *Cluster {
	maps.Copy(settings, map[string]string{"listener.security.protocol.map": loginsBetweenNodes,
		"transaction.state.log.replication.factor": "2"})
	return Start(t, Options{Controller: Go, Brokers: []Kind{Go, Go}, Settings: settings})
}

// startWithKerberos returns when the brokers have their tickets.
func startWithKerberos(t *testing.T) (c *Cluster, realm *kdc.KDC, keytab string) {
	realm = kdc.Start(t)
	t.Setenv("KAFKA_OPTS", realm.JavaOption())
	t.Setenv("JAVA_TOOL_OPTIONS", realm.JavaOption())
	keytab = realm.Keytab(t, kdc.Service)
	jaas := kdc.JAAS(kdc.Service, keytab)
	c = startWithLogins(t, map[string]string{"sasl.kerberos.service.name": "kafka",
		"listener.name.controller.gssapi.sasl.jaas.config": jaas, "listener.name.broker.gssapi.sasl.jaas.config": jaas})
	retry(t, "each broker to get a ticket for each listener", func(context.Context) error {
		if n := strings.Count(realm.Log(), "TGS_REQ"); n < 4 {
			return fmt.Errorf("%d tickets", n)
		}
		return nil
	})
	return c, realm, keytab
}

func TestNodesOutliveTheKDC(t *testing.T) {
	c, realm, _ := startWithKerberos(t)
	realm.Kill(t)
	c.useNewConnections(t)
}

func TestNodesReplaceTicketsForAnOldKey(t *testing.T) {
	c, realm, keytab := startWithKerberos(t)
	realm.Rekey(t, kdc.Service, keytab+".new")
	must(t, os.Rename(keytab+".new", keytab))
	c.useNewConnections(t)
}

func tokenSettings(provider *issuer.Issuer) map[string]string {
	settings := map[string]string{"sasl.enabled.mechanisms": "OAUTHBEARER",
		"sasl.mechanism.controller.protocol": "OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER"}
	for _, listener := range []string{"controller", "broker"} {
		maps.Copy(settings, provider.BrokerSettings(listener))
		for key, value := range map[string]string{
			"login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",

			"oauthbearer.token.endpoint.url":               provider.TokenURL,
			"oauthbearer.client.credentials.client.id":     nodeUser,
			"oauthbearer.client.credentials.client.secret": nodeUser + "-secret",
		} {
			settings["listener.name."+listener+".oauthbearer.sasl."+key] = value
		}
	}
	return settings
}

func TestNodesOutliveTheIdentityProvider(t *testing.T) {
	provider := issuer.Start(t)
	settings := tokenSettings(provider)
	settings["sasl.login.refresh.window.factor"] = "0.0005" // two seconds of an hour
	settings["sasl.login.read.timeout.ms"], settings["sasl.login.retry.backoff.max.ms"] = "3600000", "100"
	c := startWithLogins(t, settings)
	asked, release := make(chan struct{}, 1), make(chan struct{})
	provider.Intercept(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case asked <- struct{}{}:
		default:
		}
		select {
		case <-release:
		case <-t.Context().Done():
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	retry(t, "a renewal", func(context.Context) error {
		if len(asked) == 0 {
			return errors.New("the provider got no request")
		}
		return nil
	})
	c.useNewConnections(t)
	close(release)
	c.Broker(1).awaitOutput(t, "cannot renew the login at other nodes")
	provider.Intercept(nil)
	c.Broker(1).awaitOutput(t, "renewed the login at other nodes")
	if log := c.Broker(1).Log(); strings.Contains(log, "no effect") {
		t.Errorf("a setting is called useless:\n%s", log)
	}
}
