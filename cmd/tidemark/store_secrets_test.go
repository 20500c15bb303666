//go:build long

package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/config"
	"tidemark/test/harness/eventually"
	testnode "tidemark/test/harness/node"
	"tidemark/test/harness/s3test"
)

// secretConfig returns a file for the server whose secrets all begin with "hush". The server rejects them.
func secretConfig(t *testing.T, server *s3test.Server, more string) string {
	text := ""
	for key, value := range server.Properties() {
		text += key + "=" + value + "\n"
	}
	path := filepath.Join(t.TempDir(), "server.properties")
	mustWrite(t, path, []byte(text+`rsm.config.storage.aws.access.key.id=hush-id
rsm.config.storage.aws.secret.access.key=hush-key
rsm.config.storage.aws.session.token=hush-token
rsm.config.key.prefix=hush-prefix/
rsm.config.key.prefix.mask=true
rlmm.config.remote.log.metadata.topic.num.partitions=1
remote.log.manager.task.interval.ms=50
`+more))
	return path
}

func TestCheckShowsNoSecretOfTheStore(t *testing.T) {
	server := s3test.Fake(t)
	const pair = "rsm.config.encryption.enabled=true\nrsm.config.encryption.key.pair.id=a\n" +
		"rsm.config.encryption.key.pairs=a\nrsm.config.encryption.key.pairs.a.public.key.file=a.pub\n" +
		"rsm.config.encryption.key.pairs.a.private.key.file="
	for more, want := range map[string]string{
		pair + "-----BEGIN PRIVATE KEY----- hush": "private.key.file holds a private key",
		"": "OK: the node can start",
		"rsm.config.storage.aws.secret.acess.key=hush":                         "did_you_mean",
		"rsm.config.storage.s3.endpoint.url=http://me:hush@127.0.0.1":          "without a user",
		"rsm.config.chunk.size=1\\\nrsm.config.storage.aws.session.token=hush": "Not a number",
		"rsm.config.storage.aws.secret.access.key=\nhush/key":                  "sets no known key",
	} {
		out, _ := callJoined(t, "serve", "--check", "--listen", "127.0.0.1:0", "--set", "tidemark.admin.listener=",
			"--log-level", "debug", "--data", t.TempDir(), "--config", secretConfig(t, server, more))
		if !strings.Contains(out, want) || strings.Contains(out, "hush") || server.Requests.Load() > 0 {
			t.Errorf("%s, after %d requests:\n%s", more, server.Requests.Load(), out)
		}
	}
}

func TestBrokerShowsNoSecretOfTheStore(t *testing.T) {
	text, err := os.ReadFile(secretConfig(t, s3test.Fake(t), ""))
	if err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.ParseProperties(text)
	if err != nil {
		t.Fatal(err)
	}
	broker := testnode.Start(t, testnode.Binary{Flags: []string{"--log-level", "debug"}}, settings)
	addr, admin, client := broker.Addr, broker.AdminAddr, broker.Client(t, kgo.DefaultProduceTopic("a"))
	configs := map[string]*string{"remote.storage.enable": new("true"), "segment.ms": new("1")}
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, configs, "a"); err != nil {
		t.Fatal(err)
	}
	eventually.True(t, "a warning that names the setting", func() bool {
		return client.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr() == nil &&
			strings.Contains(broker.Log(), "rejected the credentials of storage.aws.access.key.id")
	})
	described, status := callJoined(t, "kafka-configs", "--bootstrap-server", addr, "--describe", "--all",
		"--entity-type", "brokers")
	if status != 0 || !strings.Contains(described, "rsm.config.storage.aws.secret.access.key") {
		t.Errorf("exit status %d:\n%s", status, described)
	}
	shown := map[string]string{"DescribeConfigs": described}
	for _, path := range []string{"/", "/?topic=a", "/why", "/metrics"} {
		shown[path] = adminText(t, "http://"+admin+path)
	}
	broker.Stop(t)
	shown["the log"] = broker.Log()
	for where, text := range shown {
		for line := range strings.Lines(text) {
			if strings.Contains(line, "hush") {
				t.Errorf("%s shows %s", where, line)
			}
		}
	}
}

func adminText(t *testing.T, url string) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", url, answer.Status, err)
	}
	return string(text)
}
