package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"tidemark/internal/security/kerberos"
	"tidemark/internal/security/oauth"
	"tidemark/test/certs"
	"tidemark/test/issuer"
)

// test/security/tokens compares the logins with those of Kafka's tools.
func TestLoginMistakesAreNamed(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Djava.security.krb5.conf="+os.DevNull)
	junk := certs.File(t, []byte(`{"access_token": "top.secret.x"}`))
	const krb5 = "sasl.jaas.config=" + kerberos.LoginModule + " required serviceName=kafka "
	const token = "sasl.mechanism=OAUTHBEARER\nsasl.jaas.config=" + oauth.LoginModule + " required"
	const handler = ";\n" + loginHandlerKey + "=" + oauthPackage + "OAuthBearerLoginCallbackHandler\n" + endpointKey
	for _, c := range [][2]string{
		{"sasl.mechanism=PLAIN ", "Could not find a 'KafkaClient' entry in the JAAS configuration"},
		{"sasl.mechanism=AWS_MSK_IAM", "AWS_MSK_IAM is not supported"},
		{loginHandlerKey + "=com.example.Handler", "custom Java classes are not supported"},
		{"sasl.jaas.config=" + passwordModules[0] + " required password=secret;", "sasl.mechanism is GSSAPI"},
		{"sasl.mechanism=PLAIN\nsasl.jaas.config=" + passwordModules[0] + " required password=secret;", "needs username"},
		{krb5 + ";", "set useKeyTab=true or useTicketCache=true"},
		{krb5 + `useTicketCache=true ticketCache="KEYRING:x";`, "set KRB5CCNAME=FILE:PATH"},
		{krb5 + `useTicketCache=true ticketCache="` + os.DevNull + `";`, "the ticket cache is malformed"},
		{krb5 + `useKeyTab=true principal=a keyTab="` + junk + `";`, "not a keytab"},
		{token + " clientId=a clientSecret=secret;", "set " + loginHandlerKey},
		{token + " unsecuredLoginExtension_auth=x;", "Extension name auth is invalid"},
		{token + handler + "=file:" + junk, "Malformed JWT"},
		{token + handler + "=file:" + junk + ".missing", "doesn't exist"},
	} {
		_, err := saslMechanism(KeyValues(strings.Split(c[0], "\n")))
		if trace := AsFailure(err).Trace(); !strings.Contains(trace, c[1]) || strings.Contains(trace, "secret") {
			t.Errorf("%s: want %q in:\n%s", c[0], c[1], trace)
		}
	}
}

func TestTokensAreRenewed(t *testing.T) {
	key, now := issuer.NewKey(t, "", jose.ES256), time.Now()
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch id, secret, _ := r.BasicAuth(); {
		case requests.Add(1) == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case requests.Load() == 2 && id == "a" && secret == "b%3Ac" && r.PostFormValue("scope") == "x y":
			fmt.Fprintf(w, `{"id_token": %q}`, key.Sign(map[string]any{"exp": now.Add(time.Hour).Unix()}))
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	source, err := login{settings: Properties{endpointKey: server.URL, clientIDKey: "a", clientSecretKey: "b:c",
		"sasl.oauthbearer.scope": "x y", "sasl.oauthbearer.header.urlencode": "true", "sasl.login.retry.backoff.ms": "1",
		"sasl.login.retry.backoff.max.ms": "600000"}}.retriever()
	if err != nil {
		t.Fatal(err)
	}
	b := &bearer{source: source}
	for _, c := range []struct{ minute, requests int32 }{{0, 2}, {47, 2}, {49, 3}, {61, 4}} {
		_, err := b.current(t.Context(), now.Add(time.Duration(c.minute)*time.Minute))
		if (err == nil) != (c.minute < 60) || requests.Load() != c.requests {
			t.Errorf("minute %d: %d requests, %v", c.minute, requests.Load(), err)
		}
	}
}
