package login

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tidemark/internal/java/textfile"
	"tidemark/internal/security/kerberos"
	"tidemark/internal/security/oauth"
	"tidemark/test/harness/certs"
)

// machine is the real one, without its Kerberos configuration.
var machine = Environment{Properties: map[string]string{"java.security.krb5.conf": os.DevNull}, Getenv: os.Getenv,
	ReadText: textfile.Read, ReadBytes: textfile.ReadBytes, ReadDir: os.ReadDir, Stat: os.Stat, Now: time.Now,
	RandomText: rand.Text}

// test/compat/tokens compares the logins with those of Kafka's tools.
func TestLoginMistakesAreNamed(t *testing.T) {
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
		settings := map[string]string{}
		for line := range strings.SplitSeq(c[0], "\n") {
			key, value, _ := strings.Cut(line, "=")
			settings[key] = value
		}
		_, err := ForTool(machine, settings)
		if text := fmt.Sprint(err); !strings.Contains(text, c[1]) || strings.Contains(text, "secret") {
			t.Errorf("%s: want %q in:\n%s", c[0], c[1], text)
		}
	}
}
