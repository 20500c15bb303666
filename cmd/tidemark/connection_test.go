package main

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	testnode "tidemark/test/harness/node"
	"tidemark/tidemarktest"
)

const librdkafkaLogin = "security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=ann\n" +
	"sasl.password=topsecret\n"

// expectCommand looks for texts in both outputs. A text that starts with ! must be absent.
func expectCommand(t *testing.T, line string, status int, texts ...string) {
	t.Helper()
	out, errs, got := call(t, "hello\n", strings.Fields(line)...)
	for _, text := range append(texts, "!topsecret") {
		text, absent := strings.CutPrefix(text, "!")
		if got != status || strings.Contains(out+errs, text) == absent || strings.Contains(out, "using the cluster") {
			t.Errorf("%s: status %d, want %d and %q in:\n%s%s", line, got, status, texts, out, errs)
			return
		}
	}
}

func startNodeWithLogin(t *testing.T, settings ...map[string]string) (address, dir string) {
	n := testnode.NewStandalone(t, testnode.InProcess{}, map[string]string{"sasl.enabled.mechanisms": "PLAIN",
		"listener.name.login.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule " +
			`required user_ann="topsecret" user_copier="topsecret";`})
	for _, more := range settings {
		maps.Copy(n.Settings, more)
	}
	address = n.AddListener("LOGIN", "SASL_PLAINTEXT")
	n.Start(t)
	return address, n.Dir()
}

func TestKcatFileOnTheCommandLine(t *testing.T) {
	address, _ := startNodeWithLogin(t)
	file := certs.File(t, []byte(librdkafkaLogin+"auto.offset.reset=smallest\nmetadata.broker.list="+address))
	const consume = "kafka-console-consumer --topic orders --partition 0 --offset 0 --max-messages 1"
	for _, line := range []string{"kafka-topics --create --topic orders %s", "kafka-console-producer --topic orders %s",
		"kafka-console-producer --topic orders --producer.config FILE", consume + " %s", consume + " --consumer.config FILE",
		"kafka-cluster cluster-id %s", "kafka-cluster cluster-id --config FILE", "kafka-features %s describe",
		"kafka-transactions %s list", "kafka-metadata-quorum %s describe --status", "kafka-groups --list %s",
		"kafka-configs --describe --topic orders %s", "kafka-reassign-partitions --list %s", "kafka-get-offsets %s",
		"kafka-consumer-groups --list %s", "kafka-log-dirs --describe %s", "kafka-broker-api-versions %s",
		"kafka-leader-election --election-type preferred --all-topic-partitions --admin.config FILE",
		"kafka-verifiable-producer --topic orders --max-messages 1 %s",
		"kafka-producer-perf-test --topic orders --num-records 1 --record-size 1 --throughput -1 %s"} {
		expectCommand(t, strings.NewReplacer("%s", "--command-config "+file, "FILE", file).Replace(line), 0, "!sasl")
	}
	for _, login := range []string{"sasl.username=ann\nsasl.password=topsecret",
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=ann password=topsecret;",
	} {
		mustWrite(t, file, []byte(login+"\nsasl.mechanism=PLAIN\nbootstrap.servers="+address))
		expectCommand(t, consume+" --command-property security.protocol=SASL_PLAINTEXT --command-config "+file, 0, "hello")
	}
}

func TestKafkaToolsPreferTheJAASFile(t *testing.T) {
	address, _ := startNodeWithLogin(t)
	const ignored = "ignoring sasl.username"
	for _, c := range []struct{ entry, user, settings, want string }{
		{"KafkaClient", "ann", "sasl.mechanism=PLAIN\nsasl.username=bob\nsasl.password=old", ignored},
		{"KafkaClient", "ann", "sasl.mechanism=PLAIN\nsasl.username=ann", ignored},
		{"KafkaClient", "bob", "sasl.mechanisms=PLAIN\nsasl.username=ann\nsasl.password=topsecret", "!" + ignored},
		{"KafkaServer", "bob", "sasl.mechanism=PLAIN\nsasl.username=ann\nsasl.password=topsecret", "!" + ignored},
	} {
		t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+certs.File(t, []byte(c.entry+
			" { org.apache.kafka.common.security.plain.PlainLoginModule required username="+c.user+" password=topsecret; };")))
		file := certs.File(t, []byte("security.protocol=SASL_PLAINTEXT\n"+c.settings))
		expectCommand(t, "kafka-topics --list --bootstrap-server "+address+" --command-config "+file, 0, c.want)
	}
}

func TestNoCredentialIsDroppedSilently(t *testing.T) {
	address, _ := startNodeWithLogin(t)
	keys := []string{"https.ca.location", "sasl.kerberos.keytab", "sasl.oauthbearer.assertion.file",
		"sasl.oauthbearer.assertion.private.key.pem", "sasl.oauthbearer.client.credentials.client.id",
		"sasl.oauthbearer.token.endpoint.url", "ssl.engine.factory.class", "ssl.engine.location", "ssl.key.password"}
	file := certs.File(t, []byte(librdkafkaLogin+strings.Join(keys, "=topsecret\n")+"=topsecret"))
	for _, command := range []string{"kafka-topics --list", "why"} {
		expectCommand(t, command+" --bootstrap-server "+address+" --command-config "+file, 0, keys...)
	}
}

func TestDefaultConfigFile(t *testing.T) {
	address, dir := startNodeWithLogin(t)
	other := tidemarktest.Start(t, tidemarktest.Options{}) // it rejects a client that tries to log in
	must.Succeed(t, other.CreateTopic(t.Context(), "orders", 1, nil))
	file := certs.File(t,
		[]byte(librdkafkaLogin+"group.id=billing\nauto.offset.reset=smallest\nbootstrap.servers="+address))
	otherFile := certs.File(t, []byte("bootstrap.servers="+other.Addr()))
	announced := "using the cluster at " + address + " (from " + cli.ConfigVariable

	expectCommand(t, "kafka-topics --list --command-config "+file+" --bootstrap-server "+address, 0, "!using")
	expectCommand(t, "cluster rebalance", 1, "specify the cluster")
	expectCommand(t, "why --command-config "+file, 0, address)

	t.Setenv(cli.ConfigVariable, file)
	for _, line := range []string{"kafka-topics --create --topic orders", "kafka-console-producer --topic orders",
		"kafka-console-consumer --topic orders --partition 0 --offset 0 --max-messages 1", "kafka-cluster cluster-id",
		"kafka-features describe", "kafka-transactions list", "kafka-metadata-quorum describe --status",
		"kafka-groups --list",
		"kafka-configs --describe --topic orders", "kafka-reassign-partitions --list", "kafka-consumer-groups --list",
		"kafka-log-dirs --describe", "kafka-get-offsets --topic orders", "cluster rebalance --apply --json"} {
		expectCommand(t, line, 0, announced, "!billing", "!no effect")
	}
	expectCommand(t, "cluster rebalance --apply --bootstrap-server=", 1, "is empty")
	expectCommand(t, "backup create --bootstrap-server= "+t.TempDir(), 2, "is empty")
	expectCommand(t, "log cat --command-config=", 2, "is empty")
	expectCommand(t, "kafka-topics --list --bootstrap-server=", 1, "!orders")
	expectCommand(t, "standby add --node 7 orders", 1, announced)
	expectCommand(t, "kafka-topics --version", 0, "!using")
	expectCommand(t, "kafka-topics --list --bootstrap-server "+address, 0, "orders", "!using")
	expectCommand(t, "kafka-cluster cluster-id -b "+other.Addr()+" -c "+otherFile, 0, "!using")
	expectCommand(t, "why --timeout 1m", 0, address)
	expectCommand(t, "log cat --topic orders", 0, "hello")
	expectCommand(t, "log cat --topic orders --command-config "+otherFile, 0, "!hello")
	expectCommand(t, "log repair --apply", 2, "specify a partition directory")
	expectCommand(t, "copy-topic --topic orders --from "+address+" --bootstrap-server "+other.Addr(), 0, "is not used")
	expectCommand(t, "copy-topic --topic orders --append --from "+other.Addr(), 0, announced, "pass --from-config")
	expectCommand(t, "copy-topic --topic orders --append --from-config "+otherFile, 0, announced)
	for _, line := range []string{"log cat --topic a,o", "why --topic o", "cluster rebalance --topic o", "standby add o",
		"kafka-topics --topic o", "copy-topic --from " + address + " --topic o"} {
		eventually.True(t, line+" is completed", func() bool { // completion gives up on a busy machine
			out, _, _ := call(t, "", strings.Fields("__complete "+line)...)
			return strings.HasPrefix(out, line[strings.LastIndex(line, " ")+1:]+"rders\n")
		})
	}

	mustWrite(t, file, []byte(librdkafkaLogin+"sasl.username=bob\nbootstrap.servers="+address))
	expectCommand(t, "log cat --bootstrap-server "+address, 2, "the client settings came from "+file)

	pipe, w, err := os.Pipe()
	must.Succeed(t, err)
	defer pipe.Close()
	must.Value(w.WriteString(librdkafkaLogin + "bootstrap.servers=" + address))
	must.Succeed(t, w.Close())
	t.Setenv(cli.ConfigVariable, fmt.Sprint("/dev/fd/", pipe.Fd()))
	expectCommand(t, "kafka-topics --list", 0, "orders")

	t.Setenv(cli.ConfigVariable, file+".missing")
	t.Setenv(cli.TokenVariable, file+".missing")
	expectCommand(t, "log cat", 2, cli.ConfigVariable, "no such file")
	expectCommand(t, "kafka-topics --list --bootstrap-server "+other.Addr(), 1, "no such file")
	expectCommand(t, "__complete log cat --topic o", 0, "!orders", "!no such file")
	expectCommand(t, "log cat --topic orders "+dir, 0, "hello", "!.missing")
	expectCommand(t, "why --about lookups "+dir, 0, "!.missing")
}

func TestDefaultFileIsUsedOnlyForItsAddresses(t *testing.T) {
	other := tidemarktest.Start(t, tidemarktest.Options{}) // it rejects a client that tries to log in
	must.Succeed(t, other.CreateTopic(t.Context(), "orders", 1, nil))
	listed := tidemarktest.Start(t, tidemarktest.Options{}).Addr()
	file := certs.File(t, nil)
	t.Setenv(cli.ConfigVariable, file)
	notUsed := "does not list " + other.Addr() + "; to use it anyway, pass --command-config " + file
	for _, addresses := range []string{"bootstrap.servers=" + listed, ""} {
		mustWrite(t, file, []byte(librdkafkaLogin+addresses))
		for _, line := range []string{"log cat %s", "why %s", "cluster rebalance %s", "kafka-topics --list %s",
			"kafka-cluster cluster-id %s", "kafka-features %s describe", "kafka-console-producer --topic orders %s",
			"kafka-cluster cluster-id -b " + other.Addr(),
			"kafka-topics --list %s," + listed,
			"kafka-producer-perf-test --topic orders --num-records 1 --record-size 1 --throughput -1 " +
				"--command-property bootstrap.servers=" + other.Addr()} {
			expectCommand(t, strings.ReplaceAll(line, "%s", "--bootstrap-server "+other.Addr()), 0, notUsed)
		}
	}
	mustWrite(t, file, []byte("client.id=ann"))
	expectCommand(t, "kafka-topics --list --bootstrap-server "+other.Addr(), 0, "orders", "!is not used")
}

func TestIncompleteTLSSettingsAreRefused(t *testing.T) {
	flags := " --bootstrap-server " + tidemarktest.Start(t, tidemarktest.Options{}).Addr() + " --command-config "
	produce := "kafka-console-producer --topic orders" + flags
	for setting, want := range map[string]string{
		"ssl.ca.location=missing": "ssl.ca.location: open", "ssl.crl.location=revoked.pem": "revoked certificate",
		"ssl.truststore.password=topsecret": "Set ssl.truststore.location",
		"ssl.keystore.password=topsecret":   "Set ssl.keystore.location",
		"ssl.keystore.key=topsecret":        "Set ssl.keystore.certificate.chain",
	} {
		file := certs.File(t, []byte("security.protocol=SSL\n"+setting))
		expectCommand(t, produce+file, 1, want)
		expectCommand(t, "log cat"+flags+file, 2, want)
	}
	expectCommand(t, produce+"/dev/null --command-property security.protocol=SSL --command-property ssl.ca.location=ca",
		1, "move it to the file")
}

func TestCommandsWarnAboutUnusedCredentials(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	must.Succeed(t, b.CreateTopic(t.Context(), "orders", 1, nil))
	file := certs.File(t, []byte("ssl.keystore.locaton=x\nsasl.jaas.config=Module required password=topsecret;"))
	for _, command := range []string{"kafka-topics --list", "kafka-console-producer --topic orders",
		"kafka-console-consumer --topic orders --partition 0 --offset 0 --max-messages 1", "kafka-cluster cluster-id",
		"kafka-broker-api-versions", "log cat", "why", "copy-topic --topic orders --append --from " + b.Addr()} {
		_, errs, _ := call(t, "hello\n", strings.Fields(command+" --bootstrap-server "+b.Addr()+" --command-config "+file)...)
		if strings.Count(errs, "security.protocol is PLAINTEXT") != 1 || !strings.Contains(errs, "ssl.keystore.locaton") ||
			strings.Contains(errs, "topsecret") {
			t.Errorf("%s printed:\n%s", command, errs)
		}
	}
}

func TestRejectedAdminToken(t *testing.T) {
	port := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer port.Close()
	expectCommand(t, "why --admin "+port.URL, 2, "requires an admin token")
	expectCommand(t, "why --admin "+port.URL+" --token-file "+certs.File(t, []byte("topsecret")), 2, "rejected the admin")
}

func TestDefaultAdminToken(t *testing.T) {
	port := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.Header.Get("Authorization"), http.StatusBadRequest)
	}))
	defer port.Close()
	t.Setenv(cli.TokenVariable, certs.File(t, []byte("default\n")))
	expectCommand(t, "why --admin "+port.URL, 2, "Bearer default")
	expectCommand(t, "why --admin "+port.URL+" --token-file "+certs.File(t, []byte("flag")), 2, "Bearer flag")
}
