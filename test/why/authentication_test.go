package why_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestFailedAuthenticationShowsTheReasonButNoCredentials(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.advertise("node1:9094", "listener.security.protocol.map=IN:PLAINTEXT,OUT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN", "listener.name.out.plain.sasl.jaas.config="+
				"org.apache.kafka.common.security.plain.PlainLoginModule required user_a=b;")
		for user, reason := range map[string]string{"hunter2": "unknown user", "a": "wrong password"} {
			c := w.remote(kgo.SASL(plain.Auth{User: user, Pass: "hunter2"}.AsMechanism()))
			repeat(3, time.Second, func() { _ = c.Ping(w.Context()) })
			c.Close()
			if f := w.wantAlarm("refused-connection", reason); strings.Contains(f.Sentence, "hunter2") {
				t.Error(f.Sentence)
			}
		}
	})
}
