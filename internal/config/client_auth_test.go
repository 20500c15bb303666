package config

import (
	"strings"
	"testing"

	"tidemark/internal/kafka/metadata"
)

func TestIneffectiveClientAuth(t *testing.T) {
	for _, c := range []struct{ listener, more, want string }{
		{"client", "", ""},
		{"CLIENT", "", "lower case"},
		{"CLIENT", "ssl.client.auth=required", ""},
		{"login", "", "does not use TLS"},
		{"admin", "", "does not use TLS"},
		{"admin", "tidemark.admin.listener=", ""},
		{"admin", "tidemark.admin.listener=https://:9464", ""},
		{"ADMIN", "tidemark.admin.listener=https://:9464", "lower case"},
		{"clint", "", "write listener.name.client.ssl.client.auth"},
		{"client2", "", ""},
		{"external", "", ""},
	} {
		props := map[string]string{"listeners": "CLIENT://:1,LOGIN://:2", "inter.broker.listener.name": "CLIENT",
			protocolsKey: "CLIENT:SSL,CLIENT2:SSL,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"}
		if key, value, ok := strings.Cut(c.more, "="); ok {
			props[key] = value
		}
		key := listenerPrefix + c.listener + ".ssl.client.auth"
		running := alone(t, props).WithHost(Host{Check: func(*Node, []string) error { return nil }})
		changeErr := running.CheckBrokerChanges(true, nil, []Change{{Name: key, Value: "required"}})
		stored := map[string]string{key: "required"}
		next, _ := running.WithDynamic(nil, stored)
		_, startErr := next.IneffectiveClientAuth()
		for _, err := range []error{changeErr, startErr} {
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s with %q: got %v, want %q", key, c.more, err, c.want)
			}
		}
		for _, change := range []Change{{Name: key, Op: Delete}, {Name: "message.max.bytes", Value: "5000"}} {
			if err := next.CheckBrokerChanges(true, stored, []Change{change}); err != nil {
				t.Errorf("the stored %s blocks a change of %s: %v", key, change.Name, err)
			}
		}
	}
}

func TestClientAuthOfAnotherBroker(t *testing.T) {
	listeners := RegisteredListeners([]metadata.Endpoint{{Name: "A", SecurityProtocol: 1},
		{Name: "B", SecurityProtocol: 2}})
	for name, isRejected := range map[string]bool{"a": false, "A": true, "b": true, "c": false} {
		if err := CheckClientAuth(listenerPrefix+name+".ssl.client.auth", "required", listeners); (err != nil) != isRejected {
			t.Errorf("listener %s: %v", name, err)
		}
	}
}
