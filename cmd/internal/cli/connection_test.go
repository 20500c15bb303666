package cli

import (
	"fmt"
	"strings"
	"testing"

	"tidemark/test/harness/certs"
)

func TestWhenTheDefaultFileApplies(t *testing.T) {
	const (
		trust    = "security.protocol=SSL\nssl.truststore.location=ca.jks\n"
		other    = "bootstrap.servers=other:9092\n"
		login    = "security.protocol=SASL_SSL sasl.jaas.config=entry"
		unlisted = "does not list localhost:9092"
	)
	for _, c := range []struct{ file, overrides, result, message string }{
		{trust, login, "used", ""},
		{trust + "security.protocol=SASL_SSL", login, "used", ""},
		{trust + "security.protocol=SASL_SSL", "", "skipped", unlisted},
		{trust + "ssl.keystore.location=ann.jks", "", "skipped", unlisted},
		{"sasl.jaas.config=entry", "security.protocol=SASL_PLAINTEXT", "skipped", unlisted},
		{trust + other, "", "skipped", unlisted},
		{trust + other, login, "failed", "the system's CAs"},
		{trust + "sasl.password=secret", login, "failed", "the system's CAs"},
		{"ssl.ca.location=ca.pem\n" + other, login, "failed", "the system's CAs"},
		{trust + other, login + " ssl.truststore.location=own.jks", "skipped", unlisted},
		{other, login, "skipped", unlisted},
		{"security.protocol=SSL\nssl.ca.location=missing\n" + other, "", "skipped", unlisted},
		{"security.protocol=SSL\nssl.ca.location=missing", "", "failed", "ssl.ca.location: open"},
		{"bootstrap.servers=localhost:9092 # prod", "", "skipped", "not a plain list"},
		{"bootstrap.servers=localhost:9O92", "", "skipped", "not a plain list"},
		{"metadata.broker.list=127.0.0.1", "", "used", ""},
		{"bootstrap.controllers=[::1]:9092", "", "used", ""},
	} {
		t.Setenv(ConfigVariable, certs.File(t, []byte(c.file)))
		var notes strings.Builder
		file, err := Connection{Bootstrap: "localhost:9092"}.read(&Env{Stderr: &notes},
			KeyValues(strings.Fields(c.overrides)))
		result := "skipped"
		if err != nil {
			result = "failed"
		} else if file != nil {
			result = "used"
		}
		if message := fmt.Sprint(&notes, err); result != c.result || !strings.Contains(message, c.message) {
			t.Errorf("%+v: %s: %s", c, result, message)
		}
	}
}
