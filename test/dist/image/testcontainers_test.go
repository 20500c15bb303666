//go:build dist && linux

package image

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/must"
)

// sequence is how one Testcontainers module starts a broker. The container waits for a script, which the module
// supplies once it knows the published port. Here that port is always 32768.
type sequence struct {
	name   string
	env    string   // separated by white space
	path   string   // of the script
	runner string   // the program that runs the script, if any
	script []string // its lines
	line   string   // the module waits for this pattern
	ports  []string // or for these ports; the first one is published
}

const (
	commonEnv = ` KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
		KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT`
	tuning = ` KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1
		KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807
		KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0`
	quorumEnv = commonEnv + `,CONTROLLER:PLAINTEXT KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094`
	kraftEnv  = quorumEnv + ` KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER`
	nodeID    = " KAFKA_NODE_ID=1"
	brokerID  = " KAFKA_BROKER_ID=1"
	clusterID = " CLUSTER_ID=4L6g3nShT-eMCtK--X86sw"
	zooKeeper = " KAFKA_ZOOKEEPER_CONNECT=localhost:2181"
	on9092    = " KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093"
	on9093    = " KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092"
	and9094   = ",CONTROLLER://0.0.0.0:9094"
	nodeEnv   = " KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false KAFKA_ADVERTISED_LISTENERS=BROKER://localhost:9092"
	dotnetEnv = " KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094" + nodeID + brokerID + clusterID

	inTmp      = "/tmp/testcontainers_start.sh"
	apacheRun  = "/etc/kafka/docker/run"
	confluent  = "/etc/confluent/docker/"
	advertise  = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://"
	skipEnsure = "echo > " + confluent + "ensure"
	stepByStep = ". " + confluent + "bash-config\n" + confluent + "configure\n" + confluent + "launch"

	unfenced      = "Transitioning from RECOVERY to RUNNING"
	serverStarted = "Kafka Server started"
	oldStarted    = `\[KafkaServer id=\d+\] started`
)

func startZooKeeper(dir string) string {
	return fmt.Sprintf("echo clientPort=2181 > %s\necho dataDir=/var/lib/zookeeper/data >> %[1]s\n"+
		"zookeeper-server-start %[1]s &", dir+"zookeeper.properties")
}

func addFormatStep(id string) string {
	return fmt.Sprintf("sed -i /KAFKA_ZOOKEEPER_CONNECT/d %s\n"+
		"echo 'kafka-storage format --ignore-formatted -t %s -c /etc/kafka/kafka.properties' >> %[1]s",
		confluent+"configure", id)
}

// The module for Python is missing here, because test/dist/guest runs it against Docker.
var sequences = []sequence{
	{"java-apache", kraftEnv + nodeID + clusterID + on9092 + and9094, inTmp, "",
		[]string{advertise + "kafka:9093", apacheRun}, unfenced, []string{"9092"}},
	{"java-confluent", kraftEnv + nodeID + clusterID + on9092 + and9094, inTmp, "",
		[]string{advertise + "kafka:9093", confluent + "run"}, unfenced, []string{"9092"}},
	{"java-deprecated-zookeeper", commonEnv + brokerID + zooKeeper + on9093, inTmp, "",
		[]string{advertise + "kafka:9092", skipEnsure, startZooKeeper("/tmp/"), confluent + "run"},
		oldStarted, []string{"9093"}},
	{"java-deprecated-kraft", kraftEnv + nodeID + brokerID + clusterID + on9093 + and9094, inTmp, "",
		[]string{advertise + "kafka:9092", addFormatStep("$CLUSTER_ID"), confluent + "run"}, unfenced, []string{"9093"}},
	{"go", kraftEnv + nodeID + brokerID + on9093 + and9094 + " KAFKA_REST_BOOTSTRAP_SERVERS=PLAINTEXT://0.0.0.0:9093",
		"/usr/sbin/testcontainers_start.sh", "bash",
		[]string{"source " + confluent + "bash-config", advertise + "kafka:9092",
			addFormatStep(`"$(kafka-storage random-uuid)"`), skipEnsure, stepByStep}, unfenced, []string{"9093"}},
	{"node-zookeeper", commonEnv + nodeEnv + brokerID + zooKeeper + on9093, inTmp, "",
		[]string{advertise + "kafka:9092", skipEnsure, startZooKeeper(""), confluent + "run"}, "", []string{"9093", "2181"}},
	{"node-kraft", kraftEnv + nodeEnv + nodeID + brokerID + clusterID + on9093 + and9094, inTmp, "",
		[]string{advertise + "kafka:9092", confluent + "run"}, "", []string{"9093"}},
	{"dotnet-apache", kraftEnv + dotnetEnv, "/testcontainers.sh", "",
		[]string{advertise + containerIP + ":9093,", "exec " + apacheRun}, unfenced, []string{"9092"}},
	{"dotnet-zookeeper", quorumEnv + dotnetEnv + zooKeeper, "/testcontainers.sh", "",
		[]string{skipEnsure, startZooKeeper(""), advertise + containerIP + ":9093,", "exec " + confluent + "run"},
		oldStarted, []string{"9092"}},
}

func waitFor(path string) string { return "until [ -f " + path + " ]; do sleep 0.1; done; " }

func (s sequence) text() string { return "#!/bin/bash\n" + strings.Join(s.script, "\n") + "\n" }

// forUsers runs a test as the image's user and as a user that the image does not know.
func forUsers(t *testing.T, name string, test func(t *testing.T, user string)) {
	for _, user := range []string{image.Config.User, "54321"} {
		t.Run(name+"/"+user, func(t *testing.T) {
			t.Parallel()
			test(t, user)
		})
	}
}

func TestTestcontainers(t *testing.T) {
	t.Parallel()
	for _, s := range sequences {
		forUsers(t, s.name, func(t *testing.T, user string) {
			c := create(t, spec{User: user, Env: strings.Fields(s.env + tuning),
				Command: []string{"sh", "-c", waitFor(s.path) + s.runner + " " + s.path}}).start()
			c.copyIn(s.path, s.text())
			if s.line != "" {
				c.await(s.line)
			} else {
				for _, port := range s.ports {
					c.shell("until nc -vz -w 1 localhost " + port + "; do sleep 0.1; done")
				}
			}
			checkPublished(t, c, s.ports[0])
		})
	}
}

func TestTestcontainersForRust(t *testing.T) {
	t.Parallel()
	const early = " KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9093,BROKER://localhost:9092"
	forUsers(t, "apache", func(t *testing.T, user string) {
		const path = "/opt/kafka/testcontainers_start.sh" // the container's user writes it
		c := create(t, spec{User: user, Env: strings.Fields(kraftEnv + brokerID + clusterID + early + on9092 + and9094),
			Command: []string{"bash", "-c", waitFor(path) + "chmod 755 " + path + " && " + path}}).start()
		c.shell(fmt.Sprintf("echo '#!/usr/bin/env bash\n%slocalhost:9093\n%s' > %s.new; mv %[3]s.new %[3]s",
			advertise, apacheRun, path))
		c.await(serverStarted)
		checkPublished(t, c, "9092")
	})
	forUsers(t, "confluent", func(t *testing.T, user string) {
		c := create(t, spec{User: user, Env: strings.Fields(commonEnv + brokerID + clusterID + zooKeeper + early + on9093),
			Command: []string{"/bin/bash", "-c", startZooKeeper("") + "\n" + stepByStep}}).start()
		c.await("Creating new log file")
		const alter = "kafka-configs --alter --bootstrap-server 0.0.0.0:9092 --entity-type brokers --entity-name 1 " +
			"--add-config advertised.listeners="
		c.shell("! " + alter + "[nonsense]")
		c.shell(alter + "[PLAINTEXT://localhost:32768,BROKER://localhost:9092]")
		c.await("Checking need to trigger auto leader balancing")
		checkPublished(t, c, "9093")
	})
}

var scriptTrouble = regexp.MustCompile(`(?i)not found|denied|no such|level=error`)

func checkPublished(t *testing.T, c *container, port string) {
	client := c.network.client(t, containerIP+":"+port)
	m, err := kadm.NewClient(client).BrokerMetadata(patient(t))
	must.Succeed(t, err)
	if len(m.Brokers) != 1 || m.Brokers[0].Host != "localhost" || m.Brokers[0].Port != 32768 {
		t.Errorf("the broker advertises %+v", m.Brokers)
	}
	if strings.Contains(strings.Join(c.Env, " "), "CLUSTER_ID=") && !slices.Contains(c.Env, "CLUSTER_ID="+m.Cluster) {
		t.Errorf("the cluster id is %s", m.Cluster)
	}
	produce(t, client)
	consume(t, client)
	if trouble := scriptTrouble.FindString(c.output()); trouble != "" {
		t.Errorf("the output contains %q", trouble)
	}
}
