package broker_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func TestAdminPortWithTLS(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	props := ca.Settings(t, certs.PEM, ca.Issue(t, "broker"))
	props[brokertest.AdminKey], props[brokertest.AdminTokenKey] = "https://127.0.0.1:0", certs.File(t, []byte("right"))
	props["ssl.client.auth"] = "required" // applies only to Kafka listeners
	b := brokertest.Start(t, t.TempDir(), props)
	address := brokertest.AdminAddress(b)
	stalled := must.Value(net.Dial("tcp", address))
	defer stalled.Close()
	must.Value(stalled.Write([]byte{0x16}))

	client := http.Client{Transport: &http.Transport{TLSClientConfig: ca.ClientConfig(nil)}}
	defer client.CloseIdleConnections()
	secure, plain := b.WebURL(), "http://"+address+"/"
	for _, c := range []struct {
		url, token string
		status     int
		text       string
	}{
		{secure, "right", 200, "Overview"}, {secure + "metrics", "right", 200, `{listener="admin"}`},
		{secure + "ready", "", 200, "ready"}, {secure, "wrong", 401, "log in"},
		{plain + "ready", "", 200, "ready"}, {plain + "live", "", 200, "live"},
		{plain + "?topic=t", "", 426, "open https://" + address + "/?topic=t"},
		{plain + "metrics", "right", 426, "replacing the token"}, {plain + "why", "right", 426, "uses TLS"},
	} {
		request := must.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, c.url, nil))
		if c.token != "" {
			request.Header.Set("Authorization", "Bearer "+c.token)
		}
		response := must.Value(client.Do(request))
		body := string(must.Value(io.ReadAll(response.Body)))
		must.Succeed(t, response.Body.Close())
		if response.StatusCode != c.status || !strings.Contains(body, c.text) || len(response.Cookies()) > 0 {
			t.Errorf("%s: %s %.300s", c.url, response.Status, body)
		}
	}
}

func TestCheckLoadsTheKeyStoreOfTheAdminPort(t *testing.T) {
	t.Parallel()
	o := broker.Options{Properties: map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0",
		brokertest.AdminKey: "HTTPS://127.0.0.1:0/"}}
	if _, err := broker.Check(t.Context(), o); err == nil || !strings.Contains(err.Error(), "has no keystore") {
		t.Errorf("without a keystore: %v", err)
	}
	ca := certs.NewCA(t)
	for key, value := range ca.Settings(t, certs.JKS, ca.Issue(t, "broker")) {
		o.Properties["listener.name.admin."+key] = value
	}
	for _, line := range brokertest.WarningsOf(o, func(o broker.Options) { must.Value(broker.Check(t.Context(), o)) }) {
		if strings.Contains(line, "ssl.") {
			t.Error(line)
		}
	}
}
