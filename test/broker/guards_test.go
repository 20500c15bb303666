package broker_test

import (
	"bytes"
	"errors"
	"log/slog"
	"maps"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
)

// startsWith starts a broker whose admin port is taken, and returns its error. That port opens first, so a network
// error means that startup passed every check.
func startsWith(t *testing.T, o broker.Options, more map[string]string) (log string, err error) {
	t.Helper()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	o.Properties = map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: taken.Addr().String()}
	maps.Copy(o.Properties, more)
	var lines bytes.Buffer
	o.Logger = slog.New(slog.NewTextHandler(&lines, nil))
	b, err := brokertest.TryStart(t, o)
	if err == nil {
		brokertest.Stop(t, b)
		t.Fatal("started, though its port is taken")
	}
	return lines.String(), err
}

func isRefused(err error) bool { return errors.As(err, new(*config.GuardError)) }

func isNetwork(err error) bool { return errors.As(err, new(*net.OpError)) }

func TestMissingGuardsKeepFromStarting(t *testing.T) {
	for _, c := range []struct{ key, value string }{
		{"authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"},
		{"create.topic.policy.class.name", "a.B"},
		{"listener.name.plaintext.plain.sasl.server.callback.handler.class", "a.B"},
	} {
		props := map[string]string{"log.dirs": t.TempDir(), c.key: c.value}
		_, err := startsWith(t, broker.Options{}, props)
		if !isRefused(err) || !strings.Contains(err.Error(), "tidemark.without.guards="+c.key) {
			t.Errorf("%s: %v", c.key, err)
		}
		props["tidemark.without.guards"] = c.key
		if log, err := startsWith(t, broker.Options{}, props); !isNetwork(err) || !strings.Contains(log, "key="+c.key) {
			t.Errorf("%s, named: %v\n%s", c.key, err, log)
		}
	}
}

// A listener that asks for more than PLAINTEXT is never opened as plain text.
func TestSecureListenersNeedTheirSettings(t *testing.T) {
	for _, protocol := range []string{"SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
		_, err := startsWith(t, broker.Options{}, map[string]string{"log.dirs": t.TempDir(),
			"tidemark.without.guards": "listeners",
			"listeners":               "PLAINTEXT://127.0.0.1:0," + protocol + "://127.0.0.1:0"})
		if isNetwork(err) || !strings.HasPrefix(err.Error(), "listener "+protocol+": ") {
			t.Errorf("%s: %v", protocol, err)
		}
	}
}

// Stored configs count like those in the file, and a rejected start leaves the log directory untouched.
func TestStoredGuardsKeepFromStarting(t *testing.T) {
	dir := t.TempDir()
	const key = "listener.name.x.plain.sasl.login.class"
	// A broker stores a SASL config only if it already runs with that value.
	b := brokertest.Start(t, dir, map[string]string{"tidemark.without.guards": key, key: "a.B"})
	admin := kadm.NewClient(brokertest.Client(t, b))
	set := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: new("a.B")}}
	if r, err := admin.AlterBrokerConfigs(t.Context(), set, 1); err != nil || r[0].Err != nil {
		t.Fatal(r, err)
	}
	if _, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "u", Mechanism: kadm.ScramSha256,
		Iterations: 4096, Password: "topsecret"}}); err != nil {
		t.Fatal(err)
	}
	brokertest.Stop(t, b)
	props := map[string]string{"log.dirs": dir}
	if _, err := startsWith(t, broker.Options{}, props); !isRefused(err) {
		t.Errorf("a dynamic config: %v", err)
	}
	props["tidemark.without.guards"] = key
	log, err := startsWith(t, broker.Options{}, props)
	if !isNetwork(err) || !strings.Contains(log, "SCRAM credentials") || strings.Contains(log, "topsecret") {
		t.Errorf("named: %v\n%s", err, log)
	}
	log, err = startsWith(t, broker.Options{ReadOnly: []string{dir}}, nil)
	if !isNetwork(err) || !strings.Contains(log, `pass it with --set" key=`+key) {
		t.Errorf("read-only, which does not heed how the node was reached: %v", err)
	}
}

func TestReadOnlyNeedsNoPolicies(t *testing.T) {
	o := broker.Options{ReadOnly: []string{brokertest.KafkaDir(t, true)}}
	if _, err := startsWith(t, o, map[string]string{"alter.config.policy.class.name": "a.B"}); !isNetwork(err) {
		t.Errorf("a policy for changes: %v", err)
	}
	if _, err := startsWith(t, o, map[string]string{"authorizer.class.name": "a.B"}); !isRefused(err) {
		t.Errorf("an authorizer: %v", err)
	}
}

func TestManyUnknownKeysAreSummedUp(t *testing.T) {
	props := map[string]string{"log.dirs": t.TempDir(), "num.partition": "1"}
	for i := range 1000 {
		props["zz."+strings.Repeat("x", i)] = ""
	}
	log, _ := startsWith(t, broker.Options{}, props)
	lines := strings.Count(log, "config is not known")
	if lines != 20+1 || !strings.Contains(log, "more_keys=981") ||
		!strings.Contains(log, "did_you_mean=num.partitions") {
		t.Errorf("%d lines:\n%s", lines, log)
	}
}

// A change without effect causes a warning when it is stored, but not when it is only validated.
func TestSubscriptionsOfClientMetricsAreWarnedOf(t *testing.T) {
	var log bytes.Buffer
	b, err := brokertest.TryStart(t, broker.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Properties: map[string]string{
			"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err != nil {
		t.Fatal(err)
	}
	c := brokertest.Client(t, b)
	for _, name := range []string{"checked", "stored"} {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.ValidateOnly = name == "checked"
		interval := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		interval.Name, interval.Value = "interval.ms", kmsg.StringPtr("1000")
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: 16, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{interval}}}
		r, err := req.RequestWith(t.Context(), c)
		if err != nil || r.Resources[0].ErrorCode != 0 {
			t.Fatal(r, err)
		}
	}
	brokertest.Stop(t, b)
	if text := log.String(); !strings.Contains(text, "name=stored") || strings.Contains(text, "name=checked") {
		t.Errorf("the log:\n%s", text)
	}
}
