package listeners

import (
	"maps"
	"slices"
	"testing"

	"tidemark/internal/config"
	"tidemark/internal/security/sasl"
	"tidemark/test/harness/must"
)

// These changes can only come from a Kafka controller, or from the deletion of a stored value.
func TestChangedConfigsWithdrawAccess(t *testing.T) {
	t.Parallel()
	const jaas, module = "listener.name.a.plain.sasl.jaas.config", plainLoginModule + " required "
	props := map[string]string{"listeners": "A://127.0.0.1:0,B://127.0.0.1:0,C://127.0.0.1:0",
		"listener.security.protocol.map": "A:SASL_PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT", "inter.broker.listener.name": "C",
		"sasl.enabled.mechanisms": "PLAIN", jaas: module + "user_ann=a user_bob=b;"}
	n := open(t, props)
	for _, c := range []struct {
		key, value string
		denied     []string
	}{
		{"listeners", "A://127.0.0.1:0,C://127.0.0.1:0", []string{"B"}},
		{"listener.security.protocol.map", "A:SASL_PLAINTEXT,B:SSL,C:PLAINTEXT", []string{"B"}},
		{jaas, module + "user_ann=a user_eve=e;", []string{"bob"}},
		{jaas, module + "user_ann=new user_bob=b;", []string{"ann"}},
		{"sasl.enabled.mechanisms", "SCRAM-SHA-256", []string{"ann", "bob"}},
		{"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256", nil},
		{"broker.rack", "r", nil},
	} {
		changed := maps.Clone(props)
		changed[c.key] = c.value
		node := must.Value(config.NewNode(changed))
		n.opts.Config = func() *config.Node { return node }
		withdrawn := n.Reconfigure()
		var denied []string
		for _, l := range n.Clients() {
			if l.Revoked(sasl.Login{}) != nil {
				denied = append(denied, l.Name)
			}
		}
		for _, user := range []string{"ann", "bob"} {
			if n.Clients()[0].Revoked(sasl.Login{Mechanism: "PLAIN", User: user}) != nil {
				denied = append(denied, user)
			}
		}
		if !slices.Equal(denied, c.denied) || withdrawn != (denied != nil) {
			t.Errorf("%s=%s denies %v, want %v", c.key, c.value, denied, c.denied)
		}
	}
}
