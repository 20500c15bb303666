//go:build oracle

package relay

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// migration is a broker with two log directories that Kafka moves from ZooKeeper to a new controller.
type migration struct {
	t                  *testing.T
	kafka              *oracle.Kafka
	addr               string
	broker, controller string // the settings that each has in all steps
	records            int    // in each topic
}

// oldFormats are the message formats 0 and 1. Each is also the name of a topic.
var oldFormats = []string{"0.9.0", "0.10.2"}

// start runs either program with the given lines as its settings.
func (m *migration) start(kafka bool, lines ...string) *proc.Process {
	if kafka {
		return proc.Start(m.t, "kafka", "java", m.kafka.ServerArgs(m.file(lines...), 512)...)
	}
	return proc.Start(m.t, "tidemark", proc.Tidemark(m.t), "serve", "--config", m.file(lines...),
		"--set", "tidemark.admin.listener=")
}

func (m *migration) file(lines ...string) string {
	path := filepath.Join(m.t.TempDir(), "server.properties")
	must.Succeed(m.t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

func (m *migration) await(p *proc.Process, text string) {
	eventually.True(m.t, "the line "+text, func() bool { return strings.Contains(p.Log(), text) })
}

// use checks all records and the committed offset of each topic, and adds to both.
func (m *migration) use(broker *proc.Process) {
	t := m.t
	oracle.WaitReady(t, broker, m.addr)
	client := dial(t, m.addr, kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.GzipCompression()))
	admin := kadm.NewClient(client)
	for _, topic := range oldFormats {
		if m.records == 0 {
			ledger.Dial(t, m.addr).CreateTopic(t, topic, 1, "message.format.version", topic, "retention.ms", "-1")
		}
		r := &kgo.Record{Topic: topic, Value: fmt.Append(nil, m.records)}
		must.Succeed(t, client.ProduceSync(t.Context(), r).FirstErr())
		p := &ledger.Partition{Topic: topic, End: int64(m.records + 1)}
		var values []string
		for _, r := range ledger.Consume(t, m.addr, []*ledger.Partition{p}, false)[p.Name()] {
			values = append(values, string(r.Value))
		}
		if want := strings.Fields("0 1 2 3")[:p.End]; !slices.Equal(values, want) {
			t.Errorf("%s has %v in %s, want %v", broker.Name, values, topic, want)
		}
		eventually.NoError(t, func() error {
			offsets, err := admin.FetchOffsets(t.Context(), topic)
			if got := offsets[topic][0].At; err != nil || got != int64(m.records) {
				return fmt.Errorf("%s has the offset %d for %s, want %d: %v", broker.Name, got, topic, m.records, err)
			}
			return nil
		})
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, p.End, -1)
		eventually.NoError(t, func() error { return admin.CommitAllOffsets(t.Context(), topic, offsets) })
	}
	m.records++
}

// relayMigrated hands the nodes that Kafka's own migration leaves to Tidemark and back.
func relayMigrated(t *testing.T, version string) {
	ports, base := proc.FreePorts(t, 2), t.TempDir()
	m := &migration{t: t, kafka: oracle.Get(t, version), addr: fmt.Sprint("127.0.0.1:", ports[0])}
	m.broker = fmt.Sprintf("listeners=PLAINTEXT://%s\nlog.dirs=%s/a,%[2]s/b\noffsets.topic.num.partitions=2\n"+
		"offsets.topic.replication.factor=1", m.addr, base)
	m.controller = fmt.Sprintf("process.roles=controller\nnode.id=3000\nlisteners=CONTROLLER://127.0.0.1:%d\n"+
		"log.dirs=%s/controller", ports[1], base)
	quorum := fmt.Sprintf("controller.quorum.voters=3000@127.0.0.1:%d\ncontroller.listener.names=CONTROLLER\n"+
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT", ports[1])
	const migrate, inKRaft = "zookeeper.metadata.migration.enable=true", "process.roles=broker\nnode.id=1"
	zooKeeper := m.kafka.StartZooKeeper(t, t.TempDir(), nil)
	connect := "zookeeper.connect=" + zooKeeper.Addr

	broker := m.start(true, m.broker, "broker.id=1", connect, "inter.broker.protocol.version=2.8")
	m.use(broker)
	broker.Stop(t)
	identity, err := checkpoint.ReadAnyMetaProperties(vfs.OS(), filepath.Join(base, "a", checkpoint.MetaPropertiesFile))
	must.Succeed(t, err)
	m.kafka.MustTool(t, "kafka-storage", "format", "--cluster-id="+identity.ClusterID, "-c", m.file(m.controller, quorum))
	controller := m.start(true, m.controller, quorum, connect, migrate, "inter.broker.listener.name=PLAINTEXT")
	broker = m.start(true, m.broker, "broker.id=1", quorum, connect, migrate)
	m.await(controller, "to DUAL_WRITE state")
	broker.Stop(t)
	said := refusal(t, filepath.Join(base, "a"), "serve", "--config", m.file(m.broker, "broker.id=1", connect))
	if !strings.Contains(said, "ZooKeeper") {
		t.Errorf("the refusal in the middle of the migration does not name the cause: %s", said)
	}
	broker = m.start(true, m.broker, inKRaft, quorum)
	m.use(broker)
	controller.Stop(t)
	controller = m.start(true, m.controller, quorum)
	m.await(controller, "Completing the ZK migration")
	zooKeeper.Stop(t)

	for _, kafka := range []bool{false, true} {
		broker.Stop(t)
		controller.Stop(t)
		controller, broker = m.start(kafka, m.controller, quorum), m.start(kafka, m.broker, inKRaft, quorum)
		m.use(broker)
	}
	if errs := oracle.Errors(broker.Log() + controller.Log()); len(errs) > 0 {
		t.Errorf("Kafka complains: %q", errs)
	}
}
