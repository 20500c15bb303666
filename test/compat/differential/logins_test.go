package differential

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/oracle"
)

// testLogins logs in where no listener wants it, request by request and with Kafka's own client.
func (w *wireTest) testLogins(t *testing.T) {
	for v := int16(0); v <= 1; v++ {
		w.same(t, "SaslHandshake", func(*side) kmsg.Request {
			req := kmsg.NewPtrSASLHandshakeRequest()
			req.SetVersion(v)
			req.Mechanism = "PLAIN"
			return req
		})
	}
	for v := int16(0); v <= 2; v++ {
		w.same(t, "SaslAuthenticate", func(*side) kmsg.Request {
			req := kmsg.NewPtrSASLAuthenticateRequest()
			req.SetVersion(v)
			req.SASLAuthBytes = []byte("\x00user\x00password")
			return req
		})
	}
	w.LiveOnly(func() { w.loginWithJavaClient(t) })
}

func (w *wireTest) loginWithJavaClient(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" +
		"org.apache.kafka.common.security.plain.PlainLoginModule required username=\"user\" password=\"password\";\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const want = "Unexpected handshake request with client mechanism PLAIN, enabled mechanisms are []"
	for _, s := range w.sides {
		r := oracle.Get(t, oracle.Version).Tool(t, "kafka-topics", "--bootstrap-server", s.Addr, "--list",
			"--command-config", file)
		if r.Exit == 0 || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%s: exit status %d, %s%s", s.Name, r.Exit, r.Stdout, r.Stderr)
		}
	}
}
