package tokens

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/issuer"
	"tidemark/test/harness/must"
)

// message is a client that sends this first message and acknowledges a rejection.
type message string

func (message) Name() string { return "OAUTHBEARER" }

func (m message) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	return m, []byte(m), nil
}

func (message) Challenge(status []byte) (bool, []byte, error) {
	return len(status) == 0, []byte{1}, nil
}

func bearer(token string) message { return message("n,,\x01auth=Bearer " + token + "\x01\x01") }

type claims = map[string]any

func unsigned(t *testing.T, changes claims) string {
	payload, err := json.Marshal(issuer.Claims("alice", changes))
	must.Succeed(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + "."
}

func (su *setup) signedCases(t *testing.T) map[string]message {
	now, good, other := time.Now().Unix(), issuer.Claims("alice", nil), issuer.NewKey(t, "other", jose.ES256)
	sign := func(id string, algorithm jose.SignatureAlgorithm, key issuer.Key) message {
		return bearer(issuer.Key{ID: id, Algorithm: algorithm, Private: key.Private}.Sign(good))
	}
	cases := map[string]message{
		"RS256": sign("rsa", jose.RS256, su.rsa), "PS384": sign("rsa", jose.PS384, su.rsa),
		"ES256": sign("first", jose.ES256, su.issuer.Key), "no kid": sign("", jose.RS256, su.rsa),
		"unknown kid": sign("other", jose.ES256, su.issuer.Key), "wrong key": sign("first", jose.ES256, other),
		"wrong key, no kid": sign("", jose.ES256, other), "kid of another type": sign("rsa", jose.ES256, su.issuer.Key),
		"alg none": bearer(unsigned(t, nil)), "alg none, signed": bearer(unsigned(t, nil) + "AAAA"),
	}
	for name, changes := range map[string]claims{
		"expired": {"iat": now - 7200, "exp": now - 3600}, "expired within the skew": {"iat": now - 99, "exp": now - 10},
		"no exp": {"exp": nil}, "exp text": {"exp": "soon"}, "exp fraction": {"exp": float64(now) + 7200.5},
		"no iat": {"iat": nil}, "iat in future": {"iat": now + 3000}, "iat after exp": {"iat": now + 9000},
		"iat negative": {"iat": -1}, "nbf in future": {"nbf": now + 3000}, "nbf within the skew": {"nbf": now + 20},
		"wrong aud": {"aud": "web"}, "aud list": {"aud": []string{"web", "kafka"}}, "no aud": {"aud": nil},
		"wrong iss": {"iss": "x"}, "no iss": {"iss": nil}, "no sub": {"sub": nil}, "sub blank": {"sub": " "},
		"sub number": {"sub": 7}, "sub padded": {"sub": " zoë "}, "scope text": {"scope": "a b"},
		"scope empty": {"scope": ""}, "scope list": {"scope": []string{"a", "b"}}, "scope number": {"scope": 1},
		"scope twice": {"scope": []string{"a", "a"}},
	} {
		cases[name] = bearer(su.issuer.Key.Sign(issuer.Claims("alice", changes)))
	}
	fill := strings.NewReplacer("|", "\x01", "TOKEN", su.issuer.Token("alice"))
	for _, form := range []string{"", "garbage", "|", "n,a=bob,|auth=Bearer TOKEN||", "n,a=alice,|auth=Bearer TOKEN||",
		"n,a=,|auth=Bearer TOKEN||", "y,,|auth=Bearer TOKEN||", "n,,|auth=bearer  TOKEN||", "n,,|auth=Bearer TOKEN|",
		"n,,|auth=Basic abc||", "n,,|auth=Bearer abc||", "n,,|auth=Bearer a b||", "n,,|host=h||",
		"n,,|host=h|auth=Bearer TOKEN|x=a=b||", "n,,|auth=Bearer TOKEN|x1=y||", "n,,|auth=Bearer TOKEN|x=||"} {
		cases["message "+form] = message(fill.Replace(form))
	}
	return cases
}

func (su *setup) oauthTranscript(t *testing.T, s *server) (text string) {
	run := func(listener string, cases map[string]message) {
		for _, name := range slices.Sorted(maps.Keys(cases)) {
			text += fmt.Sprintf("%s, %s: %s\n", listener, name, dial(t, s.addr[listener]).login(cases[name]))
		}
	}
	signed := func(changes claims) message { return bearer(su.issuer.Key.Sign(issuer.Claims("alice", changes))) }
	run("LOGIN", su.signedCases(t))
	run("FILE", map[string]message{
		"no aud":   signed(claims{"email": "a@b", "aud": nil, "iss": "any"}),
		"aud":      signed(claims{"email": "a@b"}),
		"no email": signed(claims{"aud": nil}),
	})
	run("UNSIGNED", map[string]message{
		"scope list":    bearer(unsigned(t, claims{"scope": []string{"read", "write"}})),
		"scope text":    bearer(unsigned(t, claims{"scope": "read write"})),
		"no iat":        bearer(unsigned(t, claims{"scope": "read", "iat": nil})),
		"iat in future": bearer(unsigned(t, claims{"scope": "read", "iat": time.Now().Unix() + 3000})),
		"expired":       bearer(unsigned(t, claims{"scope": "read", "iat": 1, "exp": 2})),
		"no sub":        bearer(unsigned(t, claims{"scope": "read", "sub": nil})),
		"signed":        signed(claims{"scope": "read"}),
	})
	return text
}

func TestOAuth(t *testing.T) {
	su := newSetup(t)
	s := su.tidemark(t, t.TempDir())
	c := dial(t, s.addr["LOGIN"]) // this client does not acknowledge its rejection
	c.do(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	c.do(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(bearer(unsigned(t, claims{"sub": "hasty"})))})
	// On another scheme than Bearer, Kafka hangs up without a response.
	const refused = "Basic abc||: 58 Authentication failed during authentication due to invalid credentials with SASL " +
		"mechanism OAUTHBEARER"
	// Kafka 4.3.2 lacks allow.unverified.audience, and without an expected audience rejects a token that has one.
	const anyAudience = `FILE, aud: accepted, session of 1 h, as "a@b"`
	transcript := su.oauthTranscript(t, s)
	if !strings.Contains(transcript, anyAudience) {
		t.Error("allow.unverified.audience has no effect")
	}
	compare(t, "oauth.txt", strings.NewReplacer(refused, "Basic abc||: closed",
		anyAudience, `FILE, aud: 58 {"status":"invalid_token"}`).Replace(transcript))
	if log := s.Log(); !strings.Contains(log, "hasty") || strings.Contains(log, "eyJhbGc") {
		t.Errorf("the log must name the subject of a refused token, and hold no token:\n%s", log)
	}
}

func accepted(t *testing.T, addr string, mechanism sasl.Mechanism) bool {
	c := dial(t, addr)
	defer c.Close()
	return strings.HasPrefix(c.login(mechanism), "accepted")
}

func TestKeysRotate(t *testing.T) {
	su := newSetup(t)
	s, next := su.tidemark(t, t.TempDir()), issuer.NewKey(t, "next", jose.ES256)
	su.issuer.Publish(next)
	eventually.True(t, "the new key is fetched", func() bool {
		return accepted(t, s.addr["LOGIN"], bearer(next.Sign(issuer.Claims("alice", nil))))
	})
	if accepted(t, s.addr["LOGIN"], bearer(su.issuer.Token("alice"))) {
		t.Error("a withdrawn key is still accepted")
	}
	valid := issuer.Claims("", claims{"email": "a@b", "aud": nil})
	for _, content := range []string{"\ufeff" + string(issuer.JWKS(next)) + "\r\n", `{"keys":[{"half`} {
		must.Succeed(t, os.WriteFile(su.keyFile, []byte(content), 0o600))
		if !accepted(t, s.addr["FILE"], bearer(next.Sign(valid))) ||
			accepted(t, s.addr["FILE"], bearer(su.issuer.Key.Sign(valid))) {
			t.Errorf("after the file became %q, only the new key must be accepted", content)
		}
	}
}

func TestStartChecksTheSettings(t *testing.T) {
	const prefix = "listener.name.login.oauthbearer.sasl."
	const url = prefix + "oauthbearer.jwks.endpoint.url="
	su, ca := newSetup(t), certs.NewCA(t)
	https := httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		_, _ = out.Write(issuer.JWKS(su.issuer.Key))
	}))
	https.TLS = ca.ClientConfig(nil)
	https.TLS.Certificates = append(https.TLS.Certificates, *ca.Issue(t, "issuer").TLS())
	https.StartTLS()
	defer https.Close()
	good := maps.Clone(su.settings)
	for _, c := range [][2]string{
		{"tidemark.oauth.unsecured=false", "any client could authenticate"},
		{url, "The OAuth validator for the broker requires"},
		{url + "keys.json", "must have the form"},
		{url + "file://" + su.keyFile + ".missing", "no such file"},
		{url + su.issuer.JWKSURL + "/missing?key=topsecret", "404 Not Found"},
		{url + https.URL, "certificate"},
		{prefix + "server.callback.handler.class=com.example.Handler", "not supported"},
		{prefix + "oauthbearer.jwt.validator.class=com.example.Validator", "not supported"},
	} {
		su.set("", c[0])
		_, err := su.tryTidemark(t, t.TempDir())
		if text := fmt.Sprint(err); !strings.Contains(text, c[1]) || strings.Contains(text, "topsecret") {
			t.Errorf("%s: %v, want %q", c[0], err, c[1])
		}
		su.settings = maps.Clone(good)
	}
	su.set("", url+https.URL, fmt.Sprintf("%sjaas.config=%soauthbearer.OAuthBearerLoginModule required "+
		"ssl.truststore.type=PEM ssl.truststore.location=%q;", prefix, security, certs.File(t, ca.PEM())))
	if !accepted(t, su.tidemark(t, t.TempDir()).addr["LOGIN"], bearer(su.issuer.Token("alice"))) {
		t.Error("the keys from a server with a private CA are not used")
	}
}
