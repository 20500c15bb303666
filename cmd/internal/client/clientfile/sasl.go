package clientfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"tidemark/cmd/internal/client/mskiam"
	"tidemark/internal/java/jaas"
	"tidemark/internal/java/properties"
	"tidemark/internal/security/kerberos"
	"tidemark/internal/security/oauth"
)

const (
	jaasKey         = "sasl.jaas.config"
	mechanismKey    = "sasl.mechanism"
	handlerKey      = "sasl.login.callback.handler.class"
	clientSecretKey = "sasl.oauthbearer.client.credentials.client.secret"
	unsecuredKey    = "sasl.oauthbearer.config"
	securityPackage = "org.apache.kafka.common.security."
)

var (
	mechanisms   = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI", mskiam.Mechanism}
	passwordKeys = []string{"sasl.username", "sasl.password"}
	kerberosKeys = []string{"sasl.kerberos.principal", "sasl.kerberos.keytab"}
	oidcKeys     = []string{"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret",
		"sasl.oauthbearer.extensions", "https.ca.location", "https.ca.pem"}
	oauthCredentials = []string{"sasl.oauthbearer.client.credentials.client.id", clientSecretKey,
		"sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.assertion.file",
		"sasl.oauthbearer.assertion.private.key.file", "sasl.oauthbearer.assertion.private.key.passphrase"}
	loginKeys       = slices.Concat(passwordKeys, kerberosKeys, oidcKeys, []string{unsecuredKey})
	saslCredentials = slices.Concat(loginKeys, []string{jaasKey}, oauthCredentials)
)

// translateSASL turns librdkafka's credentials into a JAAS config.
func (f *File) translateSASL() (err error) {
	if f.has(mechanismKey) {
		f.Settings[mechanismKey] = strings.ToUpper(f.text(mechanismKey))
	}
	mechanism := f.text(mechanismKey)
	if mechanism != "" && !slices.Contains(mechanisms, mechanism) {
		return errors.New("sasl.mechanism must be one of " + strings.Join(mechanisms, ", "))
	}
	if err := f.checkEndpointCA(); err != nil && f.has(jaasKey) {
		return err
	}
	if f.overridden(loginKeys, jaasKey) {
		return nil
	}
	if f.hasJavaLogin() && !slices.ContainsFunc(loginKeys, f.has) {
		return nil
	}
	var used []string
	switch {
	case mechanism == mskiam.Mechanism:
		f.setJAAS(mskiam.LoginModule, nil)
	case mechanism == "PLAIN" || strings.HasPrefix(mechanism, "SCRAM-"):
		used, err = passwordKeys, f.passwordLogin()
	case mechanism == "OAUTHBEARER" && strings.EqualFold(f.text("sasl.oauthbearer.method"), "oidc"):
		used, err = oidcKeys, f.oidcLogin()
	case mechanism == "OAUTHBEARER":
		used, err = []string{unsecuredKey}, f.unsecuredLogin()
	case mechanism == "" && slices.ContainsFunc(passwordKeys, f.has):
		err = errors.New("sasl.username and sasl.password need sasl.mechanism: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")
	case mechanism == "GSSAPI" || f.has(serviceKey) || slices.ContainsFunc(kerberosKeys, f.has):
		used = kerberosKeys
		f.kerberosLogin()
	}
	f.ignore("the SASL mechanism uses other credentials",
		slices.DeleteFunc(slices.Clone(loginKeys), func(key string) bool { return slices.Contains(used, key) })...)
	return err
}

// checkEndpointCA is for a file whose login comes from a JAAS entry. Ignoring librdkafka's CA there would send the
// client secret to any token endpoint that the system's CAs accept.
func (f *File) checkEndpointCA() error {
	namesCA := f.has("https.ca.pem") || f.has("https.ca.location") && f.text("https.ca.location") != "probe"
	usesOAuth := strings.EqualFold(f.text(mechanismKey), "OAUTHBEARER")
	if !namesCA || !usesOAuth || strings.Contains(f.text(jaasKey), "ssl.truststore.") {
		return nil
	}
	return errors.New("https.ca.location and https.ca.pem do not apply to a JAAS entry: remove them, and name the " +
		"token endpoint's CA in the entry's option ssl.truststore.location")
}

func (f *File) hasJavaLogin() bool {
	return f.has(jaasKey) || jaas.SystemProperties(os.Getenv("KAFKA_OPTS"))[jaas.FileProperty] != ""
}

func (f *File) passwordLogin() error {
	if !f.has("sasl.username") || !f.has("sasl.password") {
		return errors.New("the SASL mechanism needs sasl.username and sasl.password, or a JAAS entry in " + jaasKey)
	}
	if pitfall := properties.Pitfall(f.text("sasl.username")); pitfall != "" {
		f.warn("sasl.username: %s", pitfall)
	}
	module := "scram.ScramLoginModule"
	if f.text(mechanismKey) == "PLAIN" {
		module = "plain.PlainLoginModule"
	}
	f.setJAAS(securityPackage+module,
		map[string]string{"username": f.Settings["sasl.username"], "password": f.Settings["sasl.password"]})
	return nil
}

func (f *File) oidcLogin() error {
	f.rename("sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id")
	f.rename("sasl.oauthbearer.client.secret", clientSecretKey)
	f.Settings[handlerKey] = securityPackage + "oauthbearer.OAuthBearerLoginCallbackHandler"
	certificates, err := f.pem("https.ca")
	if err != nil {
		return err
	}
	options := map[string]string{"ssl.truststore.certificates": certificates}
	for pair := range strings.SplitSeq(f.text("sasl.oauthbearer.extensions"), ",") {
		name, value, found := strings.Cut(strings.TrimSpace(pair), "=")
		if !found && name != "" {
			return errors.New("sasl.oauthbearer.extensions must have the form NAME=VALUE,NAME=VALUE")
		}
		options["extension_"+name] = value
	}
	f.setJAAS(oauth.LoginModule, options)
	return nil
}

// unsecuredLogin describes an unsigned token, which only test clusters accept.
func (f *File) unsecuredLogin() error {
	given, options := map[string]string{}, map[string]string{}
	for pair := range strings.FieldsSeq(f.text(unsecuredKey)) {
		name, value, _ := strings.Cut(pair, "=")
		given[name] = value
		if extension, found := strings.CutPrefix(name, "extension_"); found {
			options["unsecuredLoginExtension_"+extension] = value
		}
	}
	if given["principal"] == "" {
		return errors.New("OAUTHBEARER needs sasl.oauthbearer.method=oidc, sasl.jaas.config, or a principal in " +
			unsecuredKey)
	}
	options["unsecuredLoginPrincipalClaimName"] = given["principalClaimName"]
	options["unsecuredLoginStringClaim_"+cmp.Or(given["principalClaimName"], "sub")] = given["principal"]
	options["unsecuredLoginListClaim_"+cmp.Or(given["scopeClaimName"], "scope")] = "," + given["scope"]
	options["unsecuredLoginLifetimeSeconds"] = given["lifeSeconds"]
	f.setJAAS(oauth.LoginModule, options)
	return nil
}

const serviceKey = "sasl.kerberos.service.name"

func (f *File) kerberosLogin() {
	f.Settings[serviceKey] = cmp.Or(f.text(serviceKey), "kafka")
	source := "useTicketCache"
	if f.has("sasl.kerberos.keytab") {
		source = "useKeyTab"
	}
	f.setJAAS(kerberos.LoginModule, map[string]string{source: "true", "keyTab": f.text("sasl.kerberos.keytab"),
		"principal": f.text("sasl.kerberos.principal")})
}

// setJAAS omits the options that are empty.
func (f *File) setJAAS(module string, options map[string]string) {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	text := module + " required"
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if options[name] != "" {
			text += fmt.Sprintf(` "%s"="%s"`, escape(name), escape(options[name]))
		}
	}
	f.Settings[jaasKey] = text + ";"
}
