package cli

import (
	"testing"
)

func TestSASLConfigErrorHasJavaTrace(t *testing.T) {
	_, err := saslMechanism(new(Env), Properties{"sasl.mechanism": "PLAIN",
		"sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule required;"})
	const cause = `javax.security.auth.login.LoginException: PLAIN needs username="…" and password="…" in the JAAS ` +
		"configuration\n"
	want := ClassKafkaException + ": Failed to create new NetworkClient\nCaused by: " +
		ClassKafkaException + ": " + cause +
		"Caused by: " + cause
	if got := AsFailure(err).Trace(); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
