//go:build dist && linux

package image

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"strings"
	"syscall"
	"testing"

	"tidemark/test/harness/must"
)

func TestHealthChecks(t *testing.T) {
	t.Parallel()
	c := create(t, spec{}).start()
	c.ready()
	if id := c.shell("id -u"); id != "1000\n" {
		t.Errorf("the user is %s", id)
	}
	for _, check := range []string{
		"nc -z localhost PORT", "nc -zv -w2 kafka PORT", "nc localhost PORT -z", "nc localhost PORT </dev/null",
		"timeout 60 nc -z localhost PORT", "echo >/dev/tcp/localhost/PORT", "timeout 60 sh -c '</dev/tcp/kafka/PORT'",
		"netstat -ltn | grep -q :PORT",
	} {
		c.shell(strings.ReplaceAll(check, "PORT", "9092"))
		c.shell("! (" + strings.ReplaceAll(check, "PORT", "9091") + ")")
	}
	for _, tool := range []string{
		"kafka-broker-api-versions", "kafka-broker-api-versions.sh", "/opt/kafka/bin/kafka-broker-api-versions.sh",
		"/bin/kafka-topics --list", "./opt/kafka/bin/kafka-topics.sh --list", "$KAFKA_HOME/bin/kafka-topics.sh --list",
		"/opt/bitnami/kafka/bin/kafka-cluster.sh cluster-id", "kafka-configs --describe --entity-type topics",
	} {
		c.shell(tool + " --bootstrap-server localhost:9092")
	}
	c.shell("kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status")
	c.shell("cub kafka-ready -b PLAINTEXT://kafka:9092 1 60 && ! cub kafka-ready -b kafka:9092 2 1 && ! cub zk-ready z 1")
	c.shell("wget -qO- http://kafka:9464/ready && wget -qO- http://kafka:9464/metrics | grep tidemark_")
	orphan := strings.TrimSpace(c.shell("sleep 0.1 & echo $!"))
	c.shell("while [ -e /proc/" + orphan + " ]; do sleep 0.1; done") // it would stay as a zombie
	if strings.Contains(c.output(), "no effect") {
		t.Error("the image warns about its own variables")
	}
}

func TestDataSurvivesRestarts(t *testing.T) {
	t.Parallel()
	const data = "/var/lib/kafka/data"
	for name, test := range map[string]struct {
		spec
		dir string
	}{
		"default":   {spec{Env: []string{"KAFKA_CREATE_TOPICS=a:1:1"}}, data},
		"root":      {spec{User: "0", Command: []string{confluent + "run", "KAFKA_NODE_ID=7"}}, data},
		"read-only": {spec{User: "1000690000", ReadOnly: true}, data},
		"zookeeper": {spec{Env: strings.Fields(zooKeeper)}, data},
		"bitnami": {spec{User: "1001", Volumes: []string{"/bitnami/kafka"}, Command: []string{"/entrypoint.sh", "/run.sh"}},
			"/bitnami/kafka/data"},
		"log.dirs": {spec{Env: []string{"KAFKA_LOG_DIRS=/data/a,/data/b"}}, "/data/b"},
		"new id on every start": {spec{Command: []string{"sh", "-c",
			addFormatStep("$(kafka-storage random-uuid)") + "\nexec " + confluent + "run"}}, data},
		"apache's steps": {spec{Command: []string{"sh", "-c",
			"cd /etc/kafka/docker; . ./bash-config; . ./configureDefaults; . ./configure; . ./launch"}}, data},
		"by hand for Kafka 3": {spec{Command: []string{"sh", "-ec", `
			kafka-storage.sh format -g -t 4L6g3nShT-eMCtK--X86sw -c /opt/kafka/config/kraft/server.properties
			exec kafka-server-start /etc/kafka/kraft/server.properties`}}, data},
		"by hand": {spec{Command: []string{"sh", "-ec", `cd /opt/kafka
			bin/kafka-storage.sh format --standalone -g -t 4L6g3nShT-eMCtK--X86sw -c config/server.properties
			exec bin/kafka-server-start.sh config/server.properties --override num.partitions=2`}}, data},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := create(t, test.spec).start()
			produce(t, c.network.client(t, c.ready()))
			c.stop(syscall.SIGKILL)
			for _, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
				consume(t, c.network.client(t, c.start().ready()))
				if status := c.stop(signal); status != 0 || scriptTrouble.MatchString(c.output()) {
					t.Errorf("exit status %d after %v", status, signal)
				}
				_, err := os.Stat(c.Root + test.dir + "/.kafka_cleanshutdown")
				must.Succeed(t, err)
			}
		})
	}
}

// Go looks for the system's authorities in this file first.
func TestImageTrustsAmazon(t *testing.T) {
	t.Parallel()
	rest, err := os.ReadFile(unpack(t) + "/etc/ssl/certs/ca-certificates.crt")
	must.Succeed(t, err)
	var names strings.Builder
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		root, err := x509.ParseCertificate(block.Bytes)
		must.Succeed(t, err)
		names.WriteString(root.Subject.CommonName + "\n")
	}
	mentions(t, names.String(), "Amazon Root CA 1\n", "ISRG Root X1\n")
}

func TestVolumeOfAnotherUser(t *testing.T) {
	t.Parallel()
	c := create(t, spec{User: "1001", Volumes: []string{"/bitnami"}}).start()
	c.ready()
	c.stop(syscall.SIGTERM)
	c.User = "1000"
	if c.start().wait() != 1 || !strings.Contains(c.output(), "user 1000 must be able to write to /bitnami/kafka/data") {
		t.Error("the refusal does not name the user and the folder")
	}
}

func TestSourcesOfSettings(t *testing.T) {
	t.Parallel()
	ignored := []string{"KAFKA_NUM_PARTITON", "KAFKA_OPTS", "KAFKA_SSL_KEY_CREDENTIALS",
		"KAFKA_CLIENT_PASSWORDS", "JMX_PORT"}
	env := append(strings.Fields(strings.Join(ignored, "=topsecret ")+"=topsecret"), "KAFKA_NUM_PARTITIONS=5",
		"RACK_COMMAND=hostname | tr k K", "KAFKA_CREATE_TOPICS=a:3:1:compact", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093")
	c := create(t, spec{Env: env, Command: []string{confluent + "run"}})
	c.copyIn("/mnt/shared/config/server.properties", "\ufefflog.retention.hours=3\r\nnum.partitions=4\r\n")
	c.copyIn(confluent+"ensure", "echo message.max.bytes=777 >>/etc/kafka/kafka.properties")
	c.copyIn("/docker-entrypoint-initdb.d/first.sh", "echo my init script")
	c.start().ready()
	answers := c.shell(`kafka-configs --bootstrap-server kafka:9092 --describe --all --broker 1
		kafka-topics --bootstrap-server kafka:9092 --describe; nc -z kafka 9093`)
	for got, wants := range map[string][]string{c.output(): append(ignored, "my init script"),
		answers: {" log.retention.hours=3 ", " num.partitions=5 ", " message.max.bytes=777 ", " broker.rack=KafKa ",
			"PartitionCount: 3", "cleanup.policy=compact"}} {
		for _, want := range wants {
			if n := strings.Count(got, want); n != 1 {
				t.Errorf("%q appears %d times", want, n)
			}
		}
	}
	if strings.Contains(c.output()+answers, "topsecret") || strings.Count(c.output(), "no effect") != len(ignored) {
		t.Error("the output shows a secret or repeats a warning")
	}
}
