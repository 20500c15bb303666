package cli

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
	"tidemark/internal/java/textfile"
	"tidemark/internal/security/kerberos"
	"tidemark/internal/security/oauth"
)

const securityPackage = "org.apache.kafka.common.security."

// loginModules lists the JAAS modules that provide the credentials of each mechanism.
var (
	passwordModules = []string{securityPackage + "plain.PlainLoginModule", securityPackage + "scram.ScramLoginModule"}
	loginModules    = map[string][]string{
		"PLAIN":         passwordModules,
		"SCRAM-SHA-256": passwordModules,
		"SCRAM-SHA-512": passwordModules,
		"OAUTHBEARER":   {oauth.LoginModule},
		"GSSAPI":        {kerberos.LoginModule},
	}
)

// login holds everything that configures the SASL of a client.
type login struct {
	settings Properties
	system   map[string]string // the -D options of KAFKA_OPTS
	options  map[string]string // of the JAAS module
}

func (l login) setting(key string) string { return strings.TrimSpace(l.settings[key]) }

func isTrue(text string) bool { return strings.EqualFold(text, "true") }

// saslMechanism prepares the login of a client. Like Kafka's clients, it gets the first token or ticket right away, so
// that wrong credentials end the tool before it connects.
func saslMechanism(settings Properties) (sasl.Mechanism, error) {
	l := login{settings: settings, system: jaas.SystemProperties(os.Getenv("KAFKA_OPTS"))}
	mechanism, err := l.mechanism(cmp.Or(l.setting("sasl.mechanism"), "GSSAPI"))
	if err != nil {
		return nil, &Failure{Class: classKafka, Message: "Failed to create new NetworkClient", Cause: AsFailure(err)}
	}
	return mechanism, nil
}

func (l login) mechanism(name string) (sasl.Mechanism, error) {
	if err := l.checkSupported(name); err != nil {
		return nil, err
	}
	modules, err := l.modules()
	if err != nil {
		return nil, err
	}
	return l.withModules(name, modules)
}

func (l login) withModules(name string, modules []jaas.Module) (sasl.Mechanism, error) {
	i := slices.IndexFunc(modules, func(m jaas.Module) bool { return slices.Contains(loginModules[name], m.Class) })
	if i < 0 {
		return nil, loginFailure("sasl.mechanism is %s, which needs the login module %s, not %s", name,
			strings.Join(loginModules[name], " or "), modules[0].Class)
	}
	l.options = modules[i].Options
	switch name {
	case "GSSAPI":
		return l.kerberos()
	case "OAUTHBEARER":
		return l.bearer()
	default:
		return l.password(name)
	}
}

func (l login) checkSupported(mechanism string) error {
	if loginModules[mechanism] == nil {
		return Fail(classConfig, "SASL mechanism %s is not supported; use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, "+
			"OAUTHBEARER or GSSAPI", mechanism)
	}
	for _, key := range []string{"sasl.login.class", "sasl.client.callback.handler.class", loginHandlerKey,
		retrieverKey, "sasl.oauthbearer.jwt.validator.class"} {
		if class := l.setting(key); config.IsCustomLoginClass(class) {
			return Fail(classConfig, "Invalid value %s for configuration %s: custom Java classes are not supported", class, key)
		}
	}
	return nil
}

// modules returns the module of sasl.jaas.config, or else those of the section KafkaClient in the JAAS file.
func (l login) modules() ([]jaas.Module, error) {
	if text, ok := l.settings["sasl.jaas.config"]; ok {
		module, err := jaas.Parse(text)
		if err != nil {
			return nil, BadArgument("%s", err)
		}
		return []jaas.Module{module}, nil
	}
	name := l.system[jaas.FileProperty]
	if name != "" {
		const class = "java.lang.SecurityException"
		text, err := textfile.Read(name)
		if err != nil {
			return nil, Fail(class, "java.io.IOException: %s", err)
		}
		file, err := jaas.ParseFile([]byte(text), l.system)
		if err != nil {
			return nil, Fail(class, "java.io.IOException: Configuration Error: %s: %s", name, err)
		}
		if modules := file["KafkaClient"]; modules != nil {
			return modules, nil
		}
	}
	return nil, BadArgument("Could not find a 'KafkaClient' entry in the JAAS configuration. System property '%s' is %s",
		jaas.FileProperty, cmp.Or(name, "not set"))
}

func (l login) password(mechanism string) (sasl.Mechanism, error) {
	auth := scram.Auth{User: l.options["username"], Pass: l.options["password"], IsToken: isTrue(l.options["tokenauth"])}
	switch {
	case auth.User == "" || auth.Pass == "":
		return nil, loginFailure(`%s needs username="…" and password="…" in the JAAS configuration`, mechanism)
	case mechanism == "PLAIN":
		return plain.Auth{User: auth.User, Pass: auth.Pass}.AsMechanism(), nil
	case mechanism == "SCRAM-SHA-256":
		return auth.AsSha256Mechanism(), nil
	default:
		return auth.AsSha512Mechanism(), nil
	}
}

// wrapped returns the KafkaException in which Kafka's clients report a failure to set up their login.
func wrapped(cause *Failure) *Failure {
	return &Failure{Class: classKafka, Message: cause.String(), Cause: cause}
}

func loginFailure(format string, args ...any) *Failure {
	return wrapped(Fail("javax.security.auth.login.LoginException", format, args...))
}

// refusedLogin makes [Refusal] treat an error on the client's side of a login like a refusal by the broker.
func refusedLogin(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", kerr.SaslAuthenticationFailed, err.Error())
}
