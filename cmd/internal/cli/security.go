package cli

import (
	"crypto/rand"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/cmd/internal/client/clientfile"
	"tidemark/cmd/internal/client/mskiam"
	"tidemark/internal/java/jaas"
	"tidemark/internal/java/textfile"
	"tidemark/internal/security/login"
)

// Security is how a client secures its connections.
type Security struct {
	Protocol string         // security.protocol, in upper case
	TLS      TLSClient      // nil unless the protocol uses TLS
	SASL     sasl.Mechanism // nil unless the protocol uses SASL
}

// LoadSecurity reads the security settings for a tool that opens its own connections, and warns about unknown settings.
func LoadSecurity(env *Env, settings Properties) (Security, error) {
	resolved, err := settings.Resolved()
	if err != nil {
		return Security{}, err
	}
	AdviseUnused(env, settings)
	return readSecurity(env, resolved)
}

// readSecurity reads security.protocol, and the TLS and SASL settings if the protocol uses them.
func readSecurity(env *Env, settings Properties) (s Security, err error) {
	s.Protocol = strings.ToUpper(strings.TrimSpace(settings.Get("security.protocol", "PLAINTEXT")))
	switch s.Protocol {
	case "PLAINTEXT", "SASL_PLAINTEXT":
	case "SSL", "SASL_SSL":
		if err := clientfile.RejectUntranslated(settings); err != nil {
			return s, Fail(ClassConfigException, "%s", err)
		}
		s.TLS, err = LoadTLS(settings)
	default:
		err = Fail(ClassConfigException, "Invalid value %s for configuration security.protocol: String must be one of "+
			"(case insensitive): PLAINTEXT, SASL_PLAINTEXT, SASL_SSL, SSL", s.Protocol)
	}
	if err == nil && strings.HasPrefix(s.Protocol, "SASL_") {
		s.SASL, err = saslMechanism(env, settings)
	}
	return s, err
}

func (s Security) clientOptions() (options []kgo.Opt) {
	if s.TLS != nil {
		options = append(options, dialTLS(s.TLS))
	}
	if s.SASL != nil {
		options = append(options, kgo.SASL(s.SASL))
	}
	return options
}

// saslMechanism creates the SASL mechanism of a tool, and reports config errors as Kafka's clients do.
func saslMechanism(env *Env, settings Properties) (mechanism sasl.Mechanism, err error) {
	host := login.Environment{Properties: jaas.SystemProperties(os.Getenv("KAFKA_OPTS")), Getenv: os.Getenv,
		ReadText: textfile.Read, ReadBytes: textfile.ReadBytes, ReadDir: os.ReadDir, Stat: os.Stat, Now: time.Now,
		RandomText: rand.Text}
	if mskiam.Selected(settings) {
		mechanism, err = mskiam.New(host, settings, env.Advise)
	} else {
		mechanism, err = login.ForTool(host, settings)
	}
	if err != nil {
		return nil, &Failure{Class: ClassKafkaException, Message: "Failed to create new NetworkClient", Cause: AsFailure(err)}
	}
	return mechanism, nil
}

func loginFailure(e *login.Error) *Failure {
	if e == nil {
		return nil
	}
	return &Failure{Class: e.Class, Message: e.Message, Cause: loginFailure(e.Cause)}
}
