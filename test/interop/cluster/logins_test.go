//go:build oracle

package cluster_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/kdc"
	"tidemark/test/harness/must"
)

// The nodes find the realm through the environment, so this test cannot run in parallel.
func TestKerberosBetweenNodes(t *testing.T) {
	realm := kdc.Start(t)
	t.Setenv("KAFKA_OPTS", realm.JavaOption())
	t.Setenv("JAVA_TOOL_OPTIONS", realm.JavaOption())
	const principal = "kafka/localhost"
	c := cluster.Start(t, cluster.Options{Brokers: []cluster.Program{cluster.Go}, Settings: map[string]string{
		"listener.security.protocol.map":                   "CONTROLLER:SASL_PLAINTEXT,BROKER:PLAINTEXT,CLIENT:PLAINTEXT",
		"sasl.kerberos.service.name":                       "kafka",
		"listener.name.controller.gssapi.sasl.jaas.config": kdc.JAAS(principal, realm.Keytab(t, principal)),
	}})
	c.CreateTopic(t, "a", nil, []int32{1})
}

// startWithKerberos returns when the brokers have their tickets.
func startWithKerberos(t *testing.T) (c *cluster.Cluster, realm *kdc.KDC, keytab string) {
	realm = kdc.Start(t)
	t.Setenv("KAFKA_OPTS", realm.JavaOption())
	t.Setenv("JAVA_TOOL_OPTIONS", realm.JavaOption())
	keytab = realm.Keytab(t, kdc.Service)
	jaas := kdc.JAAS(kdc.Service, keytab)
	c = scenario.StartWithLogins(t, map[string]string{"sasl.kerberos.service.name": "kafka",
		"listener.name.controller.gssapi.sasl.jaas.config": jaas, "listener.name.broker.gssapi.sasl.jaas.config": jaas})
	cluster.Retry(t, "each broker to get a ticket for each listener", func(context.Context) error {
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
	scenario.UseNewConnections(t, c)
}

func TestNodesReplaceTicketsForAnOldKey(t *testing.T) {
	c, realm, keytab := startWithKerberos(t)
	realm.Rekey(t, kdc.Service, keytab+".new")
	must.Succeed(t, os.Rename(keytab+".new", keytab))
	scenario.UseNewConnections(t, c)
}
