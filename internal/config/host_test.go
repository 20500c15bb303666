package config

import (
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
		{"broker.rack=r", declared + "A;" + used, "a", "${e:A}"}, // DescribeConfigs would show the location
		{declared + "B", declared + "A;" + used, "", "${e:A}"},   // a client cannot lift the allow list
	} {
		static := alone(t, settings(c.static)).WithHost(host)
		n, _ := static.WithDynamic(nil, settings(c.dynamic))
		err := static.CheckBrokerConfigs(true, settings(c.dynamic))
		if n.effective[password] != c.password || n.effective[location] != c.location || (err != nil) != (c.password == "") {
			t.Errorf("%+v: got %q, %q, %v", c, n.effective[password], n.effective[location], err)
		}
	}
}
