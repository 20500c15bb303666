//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metalog"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// membership follows one Tidemark broker with two log directories, from its first start until Kafka replaces it.
type membership struct {
	*Cluster
	java, ours *Node
	second     string // the second log directory
}

const seeded = 500 // records in each topic

func TestMembership(t *testing.T) {
	if !*fullFlag { // with it, leaveBeside measures a time, and other clusters must not take the cores
		t.Parallel()
	}
	m := startMembership(t, oracle.Version)
	_ = t.Run("refusals", m.refusals) && t.Run("standby", m.standby) && t.Run("chosen", m.chosen) && m.loseFiles(t) &&
		t.Run("twin", m.twin) && t.Run("hand-back", m.handBack) && t.Run("leave-beside", m.leaveBeside) &&
		t.Run("unregistered", m.unregistered) && t.Run("shipped-file", m.shippedFile)
}

// startMembership starts a controller and a broker of a version of Kafka, and configures Tidemark's broker.
func startMembership(t *testing.T, version string) membership {
	c := Start(t, Options{Brokers: []Kind{Java}, Kafka: version, Settings: map[string]string{
		"offsets.topic.replication.factor": "1", "replica.lag.time.max.ms": "30000",
		"inter.broker.listener.name":     "PLAINTEXT", // as in the shipped file
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:PLAINTEXT"}})
	m := membership{c, c.Broker(1), c.AddBroker(Go), filepath.Join(t.TempDir(), "second")}
	m.ours.Settings["log.dirs"] += "," + m.second
	m.ours.Settings["controller.quorum.bootstrap.servers"] = c.Controllers[0].VoterAddr
	delete(m.ours.Settings, "controller.quorum.voters")
	return m
}

func (m membership) loseFiles(t *testing.T) bool {
	return t.Run("vanished-log", m.vanishedLog) && t.Run("old-image", m.oldImage) && t.Run("old-disk", m.oldDisk) &&
		t.Run("emptied-disk", m.emptiedDisk) && t.Run("failed-disk", m.failedDisk)
}

func (membership) says(t *testing.T, text string, wanted ...string) {
	t.Helper()
	must(t, lacks(text, wanted...))
}

// run repeats a command that should succeed, because a busy machine may have fenced a broker.
func (membership) run(t *testing.T, exit int, args ...string) string {
	t.Helper()
	var r proc.Result
	retry(t, fmt.Sprint(args), func(context.Context) error {
		if r = proc.Run(t, "", proc.Tidemark(t), args...); r.Exit != 0 && exit == 0 {
			return errors.New(r.Stdout + r.Stderr)
		}
		return nil
	})
	if r.Exit != exit {
		t.Fatalf("%v: %+v, want status %d", args, r, exit)
	}
	return r.Stdout + r.Stderr
}

// ends waits until a node stops by itself.
func (m membership) ends(t *testing.T, n *Node, wanted ...string) {
	t.Helper()
	retry(t, "the end of "+n.String(), func(context.Context) error {
		if n.Running() {
			return errors.New(proc.Tail(n.Log(), 5))
		}
		return nil
	})
	m.says(t, n.Log(), wanted...)
}

// awaitRecord waits for a state of the controller's own log.
func (m membership) awaitRecord(t *testing.T, what string, holds func(*metadata.Image) bool) (image *metadata.Image) {
	t.Helper()
	retry(t, what, func(context.Context) (err error) {
		if image, err = metalog.ReadImage(vfs.OS(), m.Controllers[0].Dir); err == nil && !holds(image) {
			return errors.New("the metadata does not show it")
		}
		return err
	})
	return image
}

func (m membership) awaitProbe(t *testing.T, n *Node, status int, want string) {
	t.Helper()
	retry(t, "/ready to say "+want, func(ctx context.Context) error {
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.AdminAddr+"/ready", nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(response.Body)
		if response.StatusCode != status || !strings.Contains(string(text), want) {
			err = fmt.Errorf("%s: %s", response.Status, text)
		}
		return errors.Join(err, response.Body.Close())
	})
}

// seed creates a topic with one partition and fills it.
func (m membership) seed(t *testing.T, topic string, replicas ...int32) {
	t.Helper()
	m.CreateTopic(t, topic, nil, replicas)
	m.fill(t, topic)
}

// awaitDirectories waits until the controller knows on which disks our broker has put a topic.
func (m membership) awaitDirectories(t *testing.T, topic string) {
	t.Helper()
	m.awaitRecord(t, "the directories of "+topic, func(i *metadata.Image) bool {
		for _, p := range i.Topic(topic).Partitions() {
			if dir, hosted := p.Directory(m.ours.ID); hosted && dir.Reserved() {
				return false
			}
		}
		return true
	})
}

func (m membership) fill(t *testing.T, topic string) {
	t.Helper()
	var records []*kgo.Record
	for i := range seeded {
		records = append(records, &kgo.Record{Topic: topic, Value: fmt.Append(nil, i)})
	}
	ctx, cancel := context.WithTimeout(t.Context(), proc.Patience)
	defer cancel()
	must(t, m.Client(t).ProduceSync(ctx, records...).FirstErr())
}

// holds waits until the replicas on the nodes end at an offset.
func (m membership) holds(t *testing.T, topic string, end int64, nodes ...*Node) {
	t.Helper()
	request := kmsg.ListOffsetsRequest{ReplicaID: -2, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}}}}
	for _, n := range nodes {
		retry(t, fmt.Sprintf("%d records of %s on %v", end, topic, n), func(ctx context.Context) error {
			response, err := request.RequestWith(ctx, n.Conn)
			if err == nil && response.Topics[0].Partitions[0].Offset != end {
				return fmt.Errorf("%+v", response.Topics[0].Partitions[0])
			}
			return err
		})
	}
}

func (m membership) stop(t *testing.T) {
	t.Helper()
	if status := m.ours.Stop(t); status != 0 {
		t.Fatalf("status %d:\n%s", status, m.ours.Log())
	}
}

func (m membership) refusals(t *testing.T) {
	m.ours.Launch(t, "--set", "controller.quorum.bootstrap.servers="+m.java.Addr)
	m.ends(t, m.ours, "is a broker")
	m.awaitRecord(t, "the default features, and no registration", func(i *metadata.Image) bool {
		return i.FeatureLevel("share.version")+i.FeatureLevel("streams.version") == 2 && i.Broker(2) == nil
	})
}

func (m membership) standby(t *testing.T) {
	m.ours.Settings["tidemark.membership"] = "standby"
	m.seed(t, "copied", 1)
	m.seed(t, "dropped", 1)
	m.ours.Start(t)
	m.awaitProbe(t, m.ours, http.StatusOK, "ready")
	m.says(t, m.run(t, 0, "standby", "add", "--bootstrap-server", m.java.Addr, "--node", "2", "copied", "dropped"),
		"copied: partitions changed: 1")
	m.fill(t, "copied")
	m.holds(t, "copied", 2*seeded, m.ours)
	m.holds(t, "dropped", seeded, m.ours)
	m.says(t, m.run(t, 0, "kafka-console-consumer", "--bootstrap-server", m.ours.Addr, "--topic", "copied",
		"--from-beginning", "--max-messages", fmt.Sprint(2*seeded)), "499\n0\n")
	m.says(t, m.run(t, 1, "kafka-topics", "--bootstrap-server", m.ours.Addr, "--delete", "--topic", "copied"), "uthoriz")
	m.WaitFor(t, "dropped", "a leader", func(p Partition) bool { return p.Leader == 1 && len(p.Replicas) == 2 })
	m.run(t, 0, "standby", "remove", "--bootstrap-server", m.java.Addr, "--node", "2", "dropped")
	m.holds(t, "dropped", -1, m.ours)
	m.awaitRecord(t, "a fenced and cordoned standby", func(i *metadata.Image) bool {
		return i.Broker(2).Fenced && len(i.Broker(2).CordonedLogDirs) == 2 &&
			slices.Equal(i.Topic("copied").Partition(0).ISR, []int32{1})
	})
}

func (m membership) chosen(t *testing.T) {
	m.stop(t)
	m.ours.Settings["tidemark.membership"] = "chosen"
	m.ours.Start(t)
	m.WaitInSync(t, "copied")
	m.awaitRecord(t, "the cordon", func(i *metadata.Image) bool { return len(i.Broker(2).CordonedLogDirs) == 2 })
	retry(t, "a refusal that names the cordon", func(context.Context) error { // fenced brokers cause other ones
		if text := m.run(t, 1, "kafka-topics", "--bootstrap-server", m.ours.Addr, "--create", "--topic", "placed",
			"--replication-factor", "2"); !strings.Contains(text, "cordoned") {
			return errors.New(text)
		}
		return nil
	})
	before := m.awaitRecord(t, "the end of the reassignment", func(i *metadata.Image) bool {
		return len(i.Topic("copied").Partition(0).AddingReplicas) == 0
	}).Broker(2)
	m.stop(t)

	// A client that connects during the start must not see an empty cluster.
	delete(m.ours.Settings, "tidemark.membership")
	m.ours.Launch(t)
	m.ours.WaitListening(t, m.ours.Addr)
	first, err := m.ours.Metadata(t.Context(), "copied")
	must(t, err)
	must(t, kerr.ErrorForCode(first.Topics[0].ErrorCode))
	m.says(t, m.ours.Log(), fmt.Sprintf("previous_epoch=%d\n", before.Epoch))
	m.awaitRecord(t, "a new incarnation without a cordon", func(i *metadata.Image) bool {
		b := i.Broker(2)
		return b.Active() && b.Epoch > before.Epoch && b.IncarnationID != before.IncarnationID &&
			len(b.CordonedLogDirs) == 0 && slices.Equal(b.LogDirs, before.LogDirs)
	})
}

// twin starts a second process with the same node id. It gets in only when the first one's session ends.
func (m membership) twin(t *testing.T) {
	first, second := m.AddBroker(Go), m.AddBroker(Go)
	m.Isolate(first)
	first.Format(t)
	must(t, os.CopyFS(second.Dir, os.DirFS(first.Dir)))
	first.Launch(t)
	m.awaitProbe(t, first, http.StatusServiceUnavailable, "fetching the metadata")
	m.Heal()
	first.WaitReady(t)
	second.Settings["node.id"] = first.Settings["node.id"]
	second.Launch(t)
	second.ID = first.ID // only now, because the proxies know one process for each id
	retry(t, "the refusal of the twin", func(context.Context) error {
		if first.Running() && !strings.Contains(second.Log(), "ends the last session") {
			return errors.New(second.Log())
		}
		return nil
	})
	m.Cut(first, m.Controllers...)
	second.WaitReady(t)
	m.Heal()
	m.ends(t, first, "another process has registered as broker 3")
	second.Stop(t)
}

func (m membership) handBack(t *testing.T) {
	m.seed(t, "handed", 2)
	m.stop(t)
	m.says(t, m.run(t, 1, "serve", "--data", m.ours.Settings["log.dirs"], "--listen", m.ours.Addr,
		"--set", "tidemark.admin.listener="), "nothing was changed", "--config")
	m.ours.Kind = Java
	// Kafka cannot join a fixed quorum through bootstrap servers.
	m.ours.Settings["controller.quorum.voters"] = m.java.Settings["controller.quorum.voters"]
	delete(m.ours.Settings, "controller.quorum.bootstrap.servers")
	m.ours.Start(t)
	m.WaitInSync(t, "copied")
	m.fill(t, "handed")
	m.holds(t, "handed", 2*seeded, m.ours)
}

// leaveBound limits the controlled shutdown of a broker beside one that is busy.
const leaveBound = 10 * time.Second

// leaveBeside stops a Java broker, which the controller releases only when all others have reported its shutdown as
// applied. TestBrokerLeavesBesideABusyOne in internal/broker shows the same without a clock, and for coordinators.
func (m membership) leaveBeside(t *testing.T) {
	busy := m.AddBroker(Go)
	busy.Start(t)
	partitions := 200
	if *fullFlag {
		partitions = 9_900 // the controller writes at most 10 000 records for one request
	}
	m.ElectPreferred(t, "handed")
	m.run(t, 0, "kafka-topics", "--bootstrap-server", m.java.Addr, "--create", "--if-not-exists", "--topic", "many",
		"--replica-assignment", strings.Join(slices.Repeat([]string{fmt.Sprint(busy.ID)}, partitions), ","))
	began := time.Now()
	m.ours.Stop(t)
	took := time.Since(began)
	folders, err := filepath.Glob(filepath.Join(busy.Dir, "many-*"))
	must(t, err)
	t.Logf("Kafka left after %v, when %d of %d new partitions had a folder", took, len(folders), partitions)
	if *fullFlag && took > leaveBound {
		t.Errorf("that is more than %v", leaveBound)
	}
	m.WaitFor(t, "many", "leaders", func(p Partition) bool { return p.Leader == busy.ID })
	busy.awaitOutput(t, fmt.Sprintf("partition=many-%d epoch=", partitions-1))
}

func (m membership) unregistered(t *testing.T) {
	n := m.Brokers[len(m.Brokers)-1]
	m.run(t, 0, "kafka-cluster", "unregister", "--bootstrap-server", m.java.Addr, "--id", fmt.Sprint(n.ID))
	m.ends(t, n, "was unregistered")
}

// shippedFile starts a broker from config/broker.properties of Kafka's distribution, with other addresses and another
// directory. It follows Kafka in one topic and leads it in another.
func (m membership) shippedFile(t *testing.T) {
	text, err := os.ReadFile("../../../internal/config/testdata/distribution/broker.properties")
	must(t, err)
	n := m.AddBroker(Go)
	n.Settings, _, err = config.ParseProperties([]byte(strings.NewReplacer("localhost:9092", n.Addr,
		"localhost:9093", m.Controllers[0].VoterAddr, "/tmp/kraft-broker-logs", n.Dir).Replace(string(text))))
	must(t, err)
	m.run(t, 0, "kafka-cluster", "unregister", "--bootstrap-server", m.java.Addr, "--id", n.Settings["node.id"])
	n.ID = m.ours.ID // the file has the id of the broker that has left
	n.Start(t, "--set", "tidemark.admin.listener="+n.AdminAddr)
	for topic, replicas := range map[string]string{"follows": "1:2", "leads": "2:1"} {
		m.run(t, 0, "kafka-topics", "--bootstrap-server", n.Addr, "--create", "--if-not-exists", "--topic", topic,
			"--replica-assignment", replicas)
		runOwnTool(t, "kafka-console-producer", "--bootstrap-server", n.Addr, "--topic", topic)
		m.holds(t, topic, 1, m.java, n)
	}
}
