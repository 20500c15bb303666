//go:build oracle

package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

var clientNumber = regexp.MustCompile(`adminclient-\d+`)

// The tools end at once if a broker refuses their login, with Kafka's messages.
func TestRefusedLogins(t *testing.T) {
	kafka := oracle.Get(t, oracle.Version)
	ports := proc.FreePorts(t, 3)
	plain, secured := fmt.Sprintf("127.0.0.1:%d", ports[0]), fmt.Sprintf("127.0.0.1:%d", ports[2])
	const security = "org.apache.kafka.common.security."
	kafka.Start(t, oracle.NodeOptions{Port: ports[0], Properties: map[string]string{
		"listeners": fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d", plain, secured,
			ports[1]),
		"advertised.listeners":     "PLAINTEXT://" + plain + ",SASL_PLAINTEXT://" + secured,
		"controller.quorum.voters": fmt.Sprintf("1@127.0.0.1:%d", ports[1]),
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT," +
			"CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": security +
			`plain.PlainLoginModule required user_alice="right";`,
	}})
	dir := t.TempDir()
	login := func(mechanism, module string) string {
		file := filepath.Join(dir, mechanism)
		mustWrite(t, file, fmt.Appendf(nil, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.jaas.config=%s%s "+
			"required username=\"alice\" password=\"wrong\";\n", mechanism, security, module))
		return file
	}
	wrong, other := login("PLAIN", "plain.PlainLoginModule"), login("SCRAM-SHA-512", "scram.ScramLoginModule")
	for _, args := range [][]string{
		{"kafka-topics", "--bootstrap-server", secured, "--list", "--command-config", wrong},
		{"kafka-topics", "--bootstrap-server", secured, "--list", "--command-config", other},
		{"kafka-topics", "--bootstrap-server", plain, "--list", "--command-config", wrong},
		{"kafka-consumer-perf-test", "--bootstrap-server", secured, "--topic", "t", "--num-records", "1", "--group", "g",
			"--command-config", wrong},
		{"kafka-get-offsets", "--bootstrap-server", secured, "--command-config", wrong},
		{"kafka-console-consumer", "--bootstrap-server", secured, "--topic", "t", "--command-config", wrong},
		{"kafka-console-producer", "--bootstrap-server", secured, "--topic", "t", "--command-config", wrong},
	} {
		theirs, ours := twice(t, kafka, "line\n", args)
		for i, line := range theirs.Err { // Java looks up the name of an address, and counts the clients of a process
			line = strings.ReplaceAll(line, "(localhost/", "(/")
			theirs.Err[i] = clientNumber.ReplaceAllString(line, "adminclient-1")
		}
		if d := cmp.Diff(theirs, ours); d != "" {
			t.Errorf("%q (-Kafka +Tidemark):\n%s", args, d)
		}
	}
}
