package config

import (
	"errors"
	"strings"
	"testing"

	"tidemark/internal/config/provider"
)

func TestProvidersOfDynamicConfigs(t *testing.T) {
	const declared = "config.providers=e;config.providers.e.class=" +
		"org.apache.kafka.common.config.provider.EnvVarConfigProvider;config.providers.e.param.allowlist.pattern="
	const password, location = "listener.name.x.ssl.key.password", "listener.name.x.ssl.keystore.location"
	const used = password + "=${e:A};" + location + "=${e:A}"
	host := Host{Check: func(*Node, []string) error { return nil },
		System: provider.System{LookupEnv: func(string) (string, bool) { return "a", true }}}
	for _, c := range []struct{ static, dynamic, password, location string }{
		{declared + "A", used, "a", "a"},
		{"broker.rack=r", declared + "A;" + used, "a", ""}, // DescribeConfigs would show the location
		{declared + "B", declared + "A;" + used, "", ""},   // a client cannot lift the allow list
	} {
		static := alone(t, settings(c.static)).WithHost(host)
		n, _ := static.WithDynamic(nil, settings(c.dynamic))
		err := static.CheckBrokerConfigs(true, settings(c.dynamic))
		if n.effective[password] != c.password || n.effective[location] != c.location || (err != nil) != (c.location == "") {
			t.Errorf("%+v: got %q, %q, %v", c, n.effective[password], n.effective[location], err)
		}
	}
}

func TestInvalidValueIsReportedAsItsPlaceholder(t *testing.T) {
	const declared = "config.providers=e;config.providers.e.class=" +
		"org.apache.kafka.common.config.provider.EnvVarConfigProvider"
	host := Host{Check: func(*Node, []string) error { return nil },
		System: provider.System{LookupEnv: func(string) (string, bool) { return "resolved", true }}}
	for static, dynamic := range map[string]string{declared: "", "broker.rack=r": declared + ";"} {
		for _, key := range []string{"log.retention.ms", "compression.type", "listener.name.x.max.connections"} {
			err := alone(t, settings(static)).WithHost(host).CheckBrokerConfigs(true, settings(dynamic+key+"=${e:A}"))
			if err == nil || !strings.HasPrefix(err.Error(), "Invalid value ${e:A} for configuration ") ||
				strings.Contains(err.Error(), "resolved") {
				t.Errorf("%s with the static configs %s: %v", key, static, err)
			}
		}
	}
}

func TestListenersAndSASLCannotChangeDynamically(t *testing.T) {
	const jaas, mechanisms = "listener.name.x.plain.sasl.jaas.config", "sasl.enabled.mechanisms"
	stored := map[string]string{jaas: "stored"}
	static := alone(t, settings(mechanisms+"=PLAIN")).WithHost(Host{Check: func(*Node, []string) error { return nil }})
	n, _ := static.WithDynamic(nil, stored)
	for change, isRejected := range map[string]bool{
		jaas + "=new": true, mechanisms + "=GSSAPI": true, "listener.name.x.connections.max.reauth.ms=1": true,
		"listener.name.x.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:/a": true,
		"listener.name.x.tidemark.oauth.unsecured=true":                          true,
		jaas + "=stored": false, mechanisms + "=PLAIN": false, "listener.name.sasl.max.connections=5": false,
	} {
		key, value, _ := strings.Cut(change, "=")
		for api, err := range map[string]error{
			"IncrementalAlterConfigs": n.CheckBrokerChanges(true, stored, []Change{{Name: key, Value: value}}),
			"AlterConfigs":            n.CheckBrokerConfigs(true, override(stored, settings(change))),
		} {
			if (err != nil) != isRejected || isRejected && !strings.HasPrefix(err.Error(), key+" cannot be changed") {
				t.Errorf("%s with %s: %v", change, api, err)
			}
		}
	}
	if err := errors.Join(n.CheckBrokerConfigs(true, nil),
		n.CheckBrokerChanges(true, stored, []Change{{Name: jaas, Op: Delete}})); err != nil {
		t.Errorf("a stored value cannot be deleted: %v", err)
	}
}

func TestStoredPlaceholderDoesNotFallBackToTheFile(t *testing.T) {
	static := alone(t, settings("broker.rack=r")).WithHost(Host{})
	n, _ := static.WithDynamic(nil, map[string]string{"listener.name.x.plain.sasl.jaas.config": "user_a=${env:A}"})
	_, own := n.OfListener("X").CheckPlaceholders()
	if _, other := n.OfListener("Y").CheckPlaceholders(); own == nil || other != nil {
		t.Error("the placeholder must keep only its own listener from starting")
	}
}

func TestOnlyKeysThatAreReadNeedAProvider(t *testing.T) {
	for key, isRead := range map[string]bool{"confluent.foo.template": false, "ssl.key.password": true,
		"super.users": true, "rsm.config.storage.root": true, "rlmm.config.a": true, "listener.name.a.b": true,
		"config.providers.env.param.allowlist.pattern": true} {
		if _, err := ResolveStatic(map[string]string{key: "${topic}-x"}, provider.System{}); (err != nil) != isRead {
			t.Errorf("%s: %v", key, err)
		}
	}
}
