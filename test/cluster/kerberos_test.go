//go:build cluster

package cluster

import (
	"testing"

	"tidemark/test/kdc"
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
