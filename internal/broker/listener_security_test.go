package broker

import (
	"bytes"
	"log/slog"
	"maps"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/VictoriaMetrics/metrics"

	"tidemark/test/certs"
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
	b := startBroker(t, t.TempDir(), props)

	var log, scraped bytes.Buffer
	public := &Broker{opened: b.opened, log: slog.New(slog.NewTextHandler(&log, nil)),
		metrics: &brokerMetrics{set: metrics.NewSet()}}
	for _, l := range b.listeners {
		exposed := *l
		exposed.Net = publicSocket{}
		public.listeners = append(public.listeners, &exposed)
	}
	public.warnOfExposure()
	registered := map[string]int16{}
	for _, e := range b.quorum.Image().Broker(1).Endpoints {
		registered[e.Name] = e.SecurityProtocol
	}
	for _, k := range kinds {
		line := regexp.MustCompile(".*listener=" + k.name + " ").FindString(log.String())
		if registered[k.name] != k.registered || !strings.Contains(line, k.warning) || (line == "") != (k.warning == "") {
			t.Errorf("%s is registered with protocol %d and has the warning %q", k.name, registered[k.name], line)
		}
	}
	if public.metrics.set.WritePrometheus(&scraped); !strings.Contains(scraped.String(), "tidemark_open_listeners 2\n") {
		t.Errorf("got %s", &scraped)
	}
}
