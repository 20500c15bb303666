package cli

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// securityOptions reads security.protocol, and the settings of TLS and SASL if it names them.
func securityOptions(settings Properties) ([]kgo.Opt, error) {
	protocol := strings.ToUpper(settings.Get("security.protocol", "PLAINTEXT"))
	var options []kgo.Opt
	switch protocol {
	case "PLAINTEXT", "SASL_PLAINTEXT":
	case "SSL", "SASL_SSL":
		config, err := tlsConfig(settings)
		if err != nil {
			return nil, err
		}
		options = append(options, dialTLS(config))
	default:
		return nil, Fail(classConfig, "Invalid value %s for configuration security.protocol: String must be one of "+
			"(case insensitive): PLAINTEXT, SASL_PLAINTEXT, SASL_SSL, SSL", protocol)
	}
	if strings.HasPrefix(protocol, "SASL_") {
		mechanism, err := saslMechanism(settings)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.SASL(mechanism))
	}
	return options, nil
}
