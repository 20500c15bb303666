package listeners

import (
	"maps"
	"net"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/certs"
)

// publicSocket pretends that other machines can reach it.
type publicSocket struct{ net.Listener }

func (publicSocket) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

func TestKindsOfListeners(t *testing.T) {
	kinds := []struct {
		name, protocol string
		registered     int16
		warning        string
	}{
		{"PLAINTEXT", "PLAINTEXT", 0, "no authentication"}, {"ONEWAY", "SSL", 1, "no authentication"},
		{"MUTUAL", "SSL", 1, ""}, {"PLAIN", "SASL_PLAINTEXT", 2, "without encryption"},
		{"SCRAM", "SASL_PLAINTEXT", 2, ""}, {"BOTH", "SASL_SSL", 3, ""},
	}
	var listeners, protocols []string
	for _, k := range kinds {
		listeners, protocols = append(listeners, k.name+"://127.0.0.1:0"), append(protocols, k.name+":"+k.protocol)
	}
	ca := certs.NewCA(t)
	props := ca.Settings(t, certs.PEM, ca.Issue(t, "broker"))
	maps.Copy(props, map[string]string{
		"listeners": strings.Join(listeners, ","), "listener.security.protocol.map": strings.Join(protocols, ","),
		"ssl.client.auth": "requested", "listener.name.mutual.ssl.client.auth": "required",
		"sasl.enabled.mechanisms": "PLAIN", "listener.name.scram.sasl.enabled.mechanisms": "SCRAM-SHA-512",
		"tidemark.jaas.file": certs.File(t, []byte("KafkaServer { "+plainLoginModule+" required user_a=b; };")),
	})
	n := open(t, props)
	advertised := map[string]int16{}
	for _, l := range n.Clients() {
		l.Net = publicSocket{l.Net}
	}
	for _, e := range n.Clients().Endpoints() {
		advertised[e.Name] = e.SecurityProtocol
	}
	n.log.Reset()
	n.WarnOfExposure()
	for _, k := range kinds {
		line := regexp.MustCompile(".*listener=" + k.name + " ").FindString(n.log.String())
		if advertised[k.name] != k.registered || !strings.Contains(line, k.warning) || (line == "") != (k.warning == "") {
			t.Errorf("%s is advertised with protocol %d and has the warning %q", k.name, advertised[k.name], line)
		}
	}
	if n.open != 2 {
		t.Errorf("the metric counts %d open listeners, want 2", n.open)
	}
}
