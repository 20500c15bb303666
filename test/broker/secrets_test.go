package broker_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
)

// Logs, responses and metrics never show a secret from the static or dynamic configs.
func TestSecretsAreNeverShown(t *testing.T) {
	t.Parallel()
	const secret = "topsecret"
	var log bytes.Buffer
	props := map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0",
		"tidemark.admin.listener": "127.0.0.1:0",
		"super.users":             "User:" + secret}
	for _, key := range []string{"ssl.key.password", "ssl.keystore.key", "sasl.jaas.config", "delegation.token.secret.key",
		"listener.name.plaintext.ssl.truststore.password", "listener.name.plaintext.scram-sha-256.sasl.jaas.config",
		"listener.name.plaintext.sasl.oauthbearer.client.credentials.client.secret", "password.encoder.secret",
		"config.providers.vault.param.token", "my.own.key"} {
		props[key] = secret
	}
	b, err := brokertest.TryStart(t, broker.Options{Properties: props, Logger: slog.New(slog.NewTextHandler(&log,
		&slog.HandlerOptions{Level: slog.LevelDebug}))})
	if err != nil {
		t.Fatal(err)
	}
	c := brokertest.Client(t, b)
	var answers strings.Builder
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: 4, ResourceName: "1",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "listener.name.plaintext.ssl.key.password", Value: kmsg.StringPtr(secret)},
			{Name: "another.key", Value: kmsg.StringPtr(secret)}}}}
	altered, err := alter.RequestWith(t.Context(), c)
	if err != nil || altered.Resources[0].ErrorCode != 0 {
		t.Fatal(altered, err)
	}
	alter.Resources[0].Configs[0].Name = "ssl.key.password" // rejected: it needs the prefix of a listener
	refused, err := alter.RequestWith(t.Context(), c)
	if err != nil || refused.Resources[0].ErrorCode == 0 {
		t.Fatal(refused, err)
	}
	answers.WriteString(*refused.Resources[0].ErrorMessage)
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.IncludeSynonyms, describe.IncludeDocumentation = true, true
	describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: 4, ResourceName: "1"}}
	described, err := describe.RequestWith(t.Context(), c)
	if err != nil || len(described.Resources[0].Configs) < 300 {
		t.Fatal(described, err)
	}
	for _, entry := range described.Resources[0].Configs {
		fmt.Fprintf(&answers, "%s=%v", entry.Name, text(entry.Value))
		for _, s := range entry.ConfigSynonyms {
			fmt.Fprintf(&answers, " %s=%v", s.Name, text(s.Value))
		}
		answers.WriteString("\n")
	}
	page := brokertest.MetricsPage(t, b)
	brokertest.Stop(t, b)
	for _, shown := range []string{log.String(), answers.String(), page.Text} {
		for line := range strings.Lines(shown) {
			if strings.Contains(line, secret) {
				t.Errorf("a secret is shown: %s", line)
			}
		}
	}
}

func text(s *string) string {
	if s == nil {
		return "null"
	}
	return *s
}
