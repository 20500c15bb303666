package logcmd

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/record"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

const registryUser = "hidden-name:hidden/pass+,#"

// serveRegistry serves a registry without GET /schemas below /api, and other web pages beside it.
func serveRegistry(w http.ResponseWriter, r *http.Request) {
	const key = `"schema":"\"Color\"","references":[{"name":"Color","subject":"shop/color","version":2}]}`
	body := map[string]string{
		"/api/subjects":                  `["t-key"]`,
		"/api/subjects/t-key/versions":   `[1]`,
		"/api/subjects/t-key/versions/1": `{"subject":"t-key","version":1,"id":7,` + key,
		"/api/schemas/ids/7":             "{" + key,
		"/api/schemas/ids/8":             "{",

		"/api/subjects/shop%2Fcolor/versions/2": fmt.Sprintf(`{"id":6,"schema":%q}`,
			`{"type":"enum","name":"Color","symbols":["RED","BLUE"]}`),
	}[r.URL.EscapedPath()]
	inPool := r.Header.Get("Authorization") == "Bearer pool" && r.Header.Get("target-sr-cluster") == "lsrc-1" &&
		r.Header.Get("Confluent-Identity-Pool-Id") == "pool-1"
	switch user, password, _ := r.BasicAuth(); {
	case user+":"+password != registryUser && r.Header.Get("Authorization") != "Bearer hidden" && !inPool:
		http.Error(w, user, http.StatusUnauthorized)
	case strings.HasPrefix(r.URL.Path, "/ui/"):
		fmt.Fprint(w, "<html>")
	case strings.HasPrefix(r.URL.Path, "/private/"):
		w.WriteHeader(http.StatusForbidden)
	case strings.HasPrefix(r.URL.Path, "/moved/"):
		http.Redirect(w, r, "/ui/", http.StatusFound)
	case body == "":
		http.NotFound(w, r)
	default:
		fmt.Fprint(w, body)
	}
}

func TestSchemasFromARegistry(t *testing.T) {
	ca, handler := certs.NewCA(t), http.HandlerFunc(serveRegistry)
	plain, secure := httptest.NewServer(handler), httptest.NewUnstartedServer(handler)
	defer plain.Close()
	own := ca.Issue(t, "localhost")
	secure.TLS = &tls.Config{Certificates: []tls.Certificate{*own.TLS()}, ClientAuth: tls.RequireAnyClientCert}
	secure.StartTLS()
	defer secure.Close()
	abort := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	broken := httptest.NewServer(http.HandlerFunc(abort))
	defer broken.Close()

	dir := withKeys(t, map[string][]record.Record{"t": {wireKey(7, "\x02")}, "old": {wireKey(1, avroKey)},
		"failing": {wireKey(8, "")}})
	client, cluster := brokerWithTopics(t, 1, "t")
	must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: wireKey(7, "\x02").Key}).FirstErr())
	config := func(url string, lines ...string) string {
		return " --decode --command-config " +
			certs.File(t, []byte("schema.registry.url="+url+"\n"+strings.Join(lines, "\n")))
	}
	login := func(s *httptest.Server) string { return strings.Replace(s.URL, "//", "//"+registryUser+"@", 1) }
	const blue, userInfo = "\t\"BLUE\"\t", "basic.auth.user.info=" + registryUser
	java := []string{userInfo}
	for key, value := range ca.Settings(t, certs.JKS, own) {
		java = append(java, "schema.registry."+key+"="+value)
	}
	files := dir + "/t-0 --schemas "
	for _, c := range []struct {
		flags  string
		status int
		want   string
	}{
		{files + login(plain) + "/api/", 0, blue},
		{files + login(broken) + "," + login(plain) + "/api", 0, blue},
		{cluster + " --key-equals BLUE" + config(plain.URL+"/api", "schema.registry."+userInfo), 0, blue},
		{cluster + config(plain.URL+"/api", "bearer.auth.token=hidden"), 0, blue},
		{cluster + config(secure.URL+"/api", java...), 0, blue},
		{dir + "/t-0" + config(login(secure)+"/api", "schema.registry.ssl.ca.location="+certs.File(t, ca.PEM()),
			"schema.registry.ssl.certificate.location="+certs.File(t, own.PEM()),
			"schema.registry.ssl.key.location="+certs.File(t, own.KeyPEM(t))), 0, blue},
		{dir + "/old-0 --schemas " + login(plain) + "/api", 0, "no schema has the id 1"},
		{dir + "/old-0" + config(login(broken)), 0, `"customer-17"`},
		{dir + "/old-0" + config("mock://test"), 0, "using the topic _schemas"},
		{cluster + config(plain.URL+"/api", "bearer.auth.token=pool", "bearer.auth.credentials.source=STATIC_TOKEN",
			"bearer.auth.logical.cluster=lsrc-1", "schema.registry.bearer.auth.identity.pool.id=pool-1"), 0, blue},
		{cluster + config(plain.URL+"/api", userInfo, "basic.auth.credentials.source=USER_INFO"), 0, blue},
		{dir + "/old-0" + config("", userInfo), 0, "no effect without schema.registry.url: basic.auth.user.info"},
		{cluster + config(plain.URL+"/api", java...), 0, "schema.registry.ssl.* has no effect"},
		{cluster + config(plain.URL+"/api", userInfo, "bearer.auth.token=hidden"), 0, "bearer.auth.token has no effect"},
		{cluster + config("{{ URL }}") + " --decode=false", 0, "0x000000000702"},
		{dir + "/failing-0 --schemas " + login(plain) + "/api", 2, "GET /schemas/ids/8"},
		{cluster + config(plain.URL, userInfo+"x"), 2, "credentials were rejected"},
		{files + plain.URL + config(secure.URL, userInfo), 2, "are not sent to"},
		{files + plain.URL, 2, "HTTP 401: credentials are required"},
		{files + login(plain) + "/private", 2, "HTTP 403"},
		{files + login(plain), 2, "HTTP 404: not found; check"},
		{files + login(plain) + "/ui", 2, "text/html"},
		{files + login(plain) + "/moved", 2, "redirects"},
		{files + login(broken), 2, "no response"},
		{files + login(secure), 2, "for a private CA"},
		{files + login(plain) + "x", 2, "must have the form"},
		{files + strings.TrimPrefix(login(plain), "http://"), 2, "must start with"},
	} {
		out, errs, status := callLog(t, "cat "+c.flags)
		if status != c.status || !strings.Contains(out+errs, c.want) || strings.Contains(out+errs, "hidden") ||
			c.want == blue && errs != "" {
			t.Errorf("%s: want status %d and %q, got status %d and\n%s%s", c.flags, c.status, c.want, status, out, errs)
		}
	}
	for _, key := range []string{"basic.auth.user.info", "basic.auth.credentials.source", "bearer.auth.client.secret",
		"bearer.auth.logical.cluster", "schema.registry.password", "schema.registry.ssl.crl.location", "proxy.host",
		"request.header.X-Api-Key"} {
		_, errs, status := callLog(t, "cat "+dir+"/t-0"+config(login(plain)+"/api", key+"=hidden"))
		if status != 0 || !strings.Contains(errs, key+" has no effect") || strings.Contains(errs, "hidden") {
			t.Errorf("%s: status %d and %s", key, status, errs)
		}
	}
}

func TestFollowWaitsForTheRegistryUnlessItsFailureIsPermanent(t *testing.T) {
	var requests atomic.Int32
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The outage begins with the request for schema 7, and schema 8 never works.
		if down := (path.Base(r.URL.Path) == "7" || requests.Load() > 0) && requests.Add(1) <= 4; down ||
			path.Base(r.URL.Path) == "8" {
			panic(http.ErrAbortHandler)
		}
		serveRegistry(w, r)
	}))
	defer registry.Close()
	client, cluster := brokerWithTopics(t, 1, "t")
	for _, r := range []record.Record{wireKey(7, "\x02"), wireKey(8, "")} {
		must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: r.Key}).FirstErr())
	}
	url := strings.Replace(registry.URL, "//", "//"+registryUser+"@", 1) + "/api"
	out := expectLog(t, "cat --follow --schemas "+url+cluster, 2, "waiting for the schema registry", "no response")
	if !strings.Contains(out, "BLUE") {
		t.Errorf("got %s", out)
	}
}
