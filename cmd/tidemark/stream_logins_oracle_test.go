//go:build oracle

package main

import (
	"testing"

	"tidemark/test/harness/kdc"
)

func TestStreamsLogInWithKerberos(t *testing.T) {
	server := kdc.Start(t)
	t.Setenv("KRB5_CONFIG", server.Config)
	t.Setenv("KAFKA_OPTS", server.JavaOption())
	address := startSecuredNode(t, "SASL_PLAINTEXT", map[string]string{"sasl.kerberos.service.name": "kafka",
		"listener.name.secure.sasl.enabled.mechanisms": "GSSAPI",
		"listener.name.secure.gssapi.sasl.jaas.config": kdc.JAAS(kdc.Service, server.Keytab(t, kdc.Service))})
	expectStreamsToWrite(t, address, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\n"+
		"sasl.kerberos.service.name=kafka\nsasl.jaas.config="+kdc.JAAS("sam", server.Keytab(t, "sam")), nil)
}
