package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/awstest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/issuer"
	"tidemark/test/harness/must"
	testnode "tidemark/test/harness/node"
	"tidemark/tidemarktest"
)

const securityClasses = "org.apache.kafka.common.security."

// expectStreamsToWrite runs the commands that write through a cli.Stream, with a client file. If before is not nil, it
// is called before each of them.
func expectStreamsToWrite(t *testing.T, address, client string, before func()) {
	file, backup := certs.File(t, []byte(client)), t.TempDir()+"/backup"
	run := func(stdin, line string) string {
		t.Helper()
		out, errs, status := call(t, stdin, strings.Fields(line+" --bootstrap-server "+address+" --command-config "+file)...)
		if status != 0 {
			t.Fatalf("%s: status %d\n%s%s", line, status, out, errs)
		}
		return out
	}
	for _, topic := range []string{"orders", "copied", "replayed"} {
		run("", "kafka-topics --create --topic "+topic)
	}
	run("a\nb\nc\n", "kafka-console-producer --topic orders")
	// The status is 1 if the backup leaves SCRAM credentials out.
	out, _ := callJoined(t, "backup", "create", backup, "--bootstrap-server", address, "--command-config", file)
	if !strings.Contains(out, "added restore point 1") {
		t.Fatal(out)
	}
	for topic, line := range map[string]string{
		"copied":   "copy-topic --from " + address + " --from-config " + file,
		"replayed": "log replay --apply",
		"restored": "backup restore --apply " + backup,
	} {
		if before != nil {
			before()
		}
		run("", line+" --topic orders --as "+topic)
		if got := run("", "log cat --format raw --topic "+topic); got != "a\nb\nc\n" {
			t.Errorf("%s has written %q", line, got)
		}
	}
}

// startSecuredNode returns the address of a listener named SECURE. The user sam has the SCRAM password "pw".
func startSecuredNode(t *testing.T, protocol string, settings ...map[string]string) string {
	n := testnode.NewStandalone(t, testnode.InProcess{}, map[string]string{"offsets.topic.num.partitions": "1"})
	for _, more := range settings {
		maps.Copy(n.Settings, more)
	}
	address := n.AddListener("SECURE", protocol)
	n.Start(t)
	for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		expectCommand(t, "kafka-configs --alter --user sam --bootstrap-server "+n.Addr+" --add-config "+mechanism+
			"=[password=pw]", 0)
	}
	return address
}

func TestStreamsUseTheClientFile(t *testing.T) {
	ca, provider := certs.NewCA(t), issuer.Start(t)
	pemFile := func(name string) string { return certs.File(t, ca.Issue(t, name).KeyStore(t, certs.PEM)) }
	authority := certs.File(t, ca.PEM())
	broker := map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.location": pemFile("broker"),
		"ssl.truststore.type": "PEM", "ssl.truststore.location": authority,
		"listener.name.secure.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"listener.name.secure.plain.sasl.jaas.config": securityClasses +
			`plain.PlainLoginModule required user_sam="pw";`,
		"listener.name.secure.scram-sha-256.sasl.jaas.config": securityClasses + "scram.ScramLoginModule required;",
		"listener.name.secure.scram-sha-512.sasl.jaas.config": securityClasses + "scram.ScramLoginModule required;"}
	login := func(mechanism, module string) string {
		return "sasl.mechanism=" + mechanism + "\nsasl.jaas.config=" + securityClasses + module + ";\n"
	}
	const password = `LoginModule required username="sam" password="pw"`
	certificate := "ssl.keystore.type=PEM\nssl.keystore.location=" + pemFile("sam") + "\n"
	for name, c := range map[string]struct{ protocol, clientAuth, client string }{
		"TLS":           {"SSL", "none", ""},
		"mutual TLS":    {"SSL", "required", certificate},
		"PLAIN":         {"SASL_PLAINTEXT", "none", login("PLAIN", "plain.Plain"+password)},
		"SCRAM-SHA-256": {"SASL_SSL", "none", login("SCRAM-SHA-256", "scram.Scram"+password)},
		"SCRAM-SHA-512": {"SASL_SSL", "required", certificate + login("SCRAM-SHA-512", "scram.Scram"+password)},
		"OAUTHBEARER": {"SASL_SSL", "none", login("OAUTHBEARER", "oauthbearer.OAuthBearerLoginModule required "+
			`clientId="sam" clientSecret="sam-secret"`) + "sasl.oauthbearer.token.endpoint.url=" + provider.TokenURL +
			"\nsasl.login.callback.handler.class=" + securityClasses + "oauthbearer.OAuthBearerLoginCallbackHandler"},
	} {
		t.Run(name, func(t *testing.T) {
			address := startSecuredNode(t, c.protocol, broker, provider.BrokerSettings("secure"),
				map[string]string{"listener.name.secure.ssl.client.auth": c.clientAuth})
			expectStreamsToWrite(t, address, "security.protocol="+c.protocol+"\nssl.truststore.type=PEM\n"+
				"ssl.truststore.location="+authority+"\n"+c.client, nil)
		})
	}
}

const sessionLifetime = 1500 * time.Millisecond

// startBrokerWithSessions returns a broker whose sessions expire, and the settings of a client.
func startBrokerWithSessions(t *testing.T) (*tidemarktest.Broker, cli.Properties) {
	const module = securityClasses + "plain.PlainLoginModule required"
	b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": module + ` user_sam="pw";`,
		"connections.max.reauth.ms":                           fmt.Sprint(sessionLifetime.Milliseconds())}})
	return b, cli.Properties{"bootstrap.servers": b.Addr(), "security.protocol": "SASL_PLAINTEXT",
		"sasl.mechanism": "PLAIN", "sasl.jaas.config": module + ` username="sam" password="pw";`}
}

func TestCommandsOutlastTheirSessions(t *testing.T) {
	t.Parallel()
	b, settings := startBrokerWithSessions(t)
	var client string
	for key, value := range settings {
		client += key + "=" + value + "\n"
	}
	// The first write fails only when the session has expired, so the command has to write again afterwards.
	expectStreamsToWrite(t, b.Addr(), client, func() {
		b.Inject(kmsg.Produce, tidemarktest.Fault{Times: 1, Delay: sessionLifetime, Err: kerr.NotEnoughReplicas})
	})
}

func openStream(t *testing.T, settings cli.Properties) (*cli.Stream, error) {
	admin, err := cli.NewAdmin(&cli.Env{Stdout: io.Discard, Stderr: t.Output(), Now: time.Now}, settings)
	if err != nil {
		t.Fatal(cli.AsFailure(err).Trace())
	}
	t.Cleanup(admin.Close)
	stream, err := admin.NewStream(t.Context(), settings["bootstrap.servers"], kmsg.Metadata)
	if err == nil {
		t.Cleanup(stream.Close)
	}
	return stream, err
}

// A stream never connects again, so a response after the session's lifetime proves a reauthentication.
func TestStreamReauthenticatesAfterItsResponses(t *testing.T) {
	t.Parallel()
	b, settings := startBrokerWithSessions(t)
	stream := must.Value(openStream(t, settings))
	b.Inject(kmsg.Metadata, tidemarktest.Fault{Times: 1, Delay: sessionLifetime})
	stream.Add(cli.BrokersRequest())
	must.Succeed(t, stream.Flush())
	time.Sleep(sessionLifetime)
	ctx, fail := context.WithCancelCause(t.Context())
	defer fail(nil)
	var first sync.WaitGroup
	first.Go(func() {
		if err := stream.Receive(new(kmsg.MetadataResponse), 0); err != nil {
			fail(err)
		}
	})
	err := stream.KeepSession(ctx)
	first.Wait()
	must.Succeed(t, err, context.Cause(ctx))
	stream.Add(cli.BrokersRequest())
	var response kmsg.MetadataResponse
	must.Succeed(t, stream.Flush(), stream.Receive(&response, 0))
	if len(response.Brokers) != 1 || !stream.IsTidemark() {
		t.Errorf("got %+v, and IsTidemark is %t", response, stream.IsTidemark())
	}
}

func TestStreamReportsARefusedLoginAsKafkaDoes(t *testing.T) {
	_, settings := startBrokerWithSessions(t)
	settings["sasl.jaas.config"] = strings.Replace(settings["sasl.jaas.config"], `"pw"`, `"wrong"`, 1)
	_, err := openStream(t, settings)
	if f := cli.AuthFailure(err); f == nil || f.Message != "Authentication failed: Invalid username or password" {
		t.Errorf("got %v for %v", f, err)
	}
}

func TestStreamLogsInWithIAM(t *testing.T) {
	awstest.Isolate(t, iamKeys)
	t.Setenv("AWS_SESSION_TOKEN", iamToken)
	t.Setenv("AWS_REGION", iamRegion)
	t.Setenv("AWS_ACCESS_KEY_ID", iamKeys.ID)
	const amazon = "software.amazon.msk.auth.iam."
	for mechanism, classes := range map[string]struct{ module, handler string }{
		"AWS_MSK_IAM": {amazon + "IAMLoginModule", "IAMClientCallbackHandler"},
		"OAUTHBEARER": {securityClasses + "oauthbearer.OAuthBearerLoginModule", "IAMOAuthBearerLoginCallbackHandler"},
	} {
		settings := cli.Properties{"bootstrap.servers": startMockMSK(t), "security.protocol": "SASL_PLAINTEXT",
			"sasl.mechanism": mechanism, "sasl.jaas.config": classes.module + " required;",
			"sasl.client.callback.handler.class": amazon + classes.handler}
		if mechanism == "OAUTHBEARER" {
			settings["sasl.login.callback.handler.class"] = amazon + classes.handler
		}
		for secret, accepted := range map[string]bool{iamKeys.Secret: true, "wrong": false} {
			t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
			if _, err := openStream(t, settings); (err == nil) != accepted || !accepted && cli.AuthFailure(err) == nil {
				t.Errorf("%s with the secret %q: %v", mechanism, secret, err)
			}
		}
	}
}
