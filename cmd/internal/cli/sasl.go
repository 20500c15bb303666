package cli

import (
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var jaasOption = Pattern(`(\w+)\s*=\s*"((?:[^"\\]|\\.)*)"`)

func saslMechanism(settings Properties) (sasl.Mechanism, error) {
	credentials := map[string]string{}
	for _, m := range jaasOption().FindAllStringSubmatch(settings["sasl.jaas.config"], -1) {
		credentials[m[1]] = strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(m[2])
	}
	user, password := credentials["username"], credentials["password"]
	switch name := settings.Get("sasl.mechanism", "GSSAPI"); name {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), nil
	default:
		return nil, Fail(classConfig, "SASL mechanism %s is not supported; use PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", name)
	}
}
