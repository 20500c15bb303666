//go:build oracle

package rescue

import (
	"fmt"
	"regexp"
	"testing"

	"tidemark/test/oracle"
	"tidemark/test/proc"
	"tidemark/vfs"
)

func startKafka(t *testing.T, d disk) *oracle.Node {
	props, ports := d.properties(), proc.FreePorts(t, 2)
	props["log.segment.delete.delay.ms"] = "86400000"
	props["metadata.log.max.record.bytes.between.snapshots"] = "8192"
	props["broker.heartbeat.interval.ms"] = "500"
	props["controller.quorum.voters"] = fmt.Sprintf("%s@127.0.0.1:%d", d.node, ports[1])
	props["listeners"] = fmt.Sprintf("PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", ports[0], ports[1])
	return oracle.Get(t, oracle.Version).Start(t, oracle.NodeOptions{Dir: d.dirs[0], Port: ports[0], Properties: props})
}

func kafkaWriter(t *testing.T, d disk) (string, func()) {
	n := startKafka(t, d)
	return n.Addr, func() { n.Stop(t) }
}

// aboutFiles matches the loggers that complain of logs and metadata. Others also log the steps that a start repeats,
// such as a coordinator's load that the broker's registration interrupts.
var aboutFiles = regexp.MustCompile(`\((kafka\.log|org\.apache\.kafka\.(storage|image|snapshot|server\.fault))\.`)

// askKafka checks that Kafka accepts the files of a disk, serves the view and takes records. It returns the view
// with those records.
func askKafka(t *testing.T, d disk, want view) view {
	t.Helper()
	n := startKafka(t, d)
	defer n.Stop(t)
	c := connect(t, n.Addr)
	defer c.Close()
	same(t, "Kafka's view", want, c.view())
	for _, line := range n.Errors() {
		if aboutFiles.MatchString(line) {
			t.Error(line)
		} else {
			t.Log(line)
		}
	}
	for _, topic := range []string{"orders", "lost-1"} {
		if end := want[topic+" 0 end"]; end != "" {
			same(t, "next offset of "+topic, end, fmt.Sprint(c.produce(topic, 0, "next")))
		}
	}
	return c.view()
}

// TestKafkaJudges runs all tools on the directories of both brokers. Tidemark reads every result. Kafka reads each
// kind of result, and every n-th moment.
func TestKafkaJudges(t *testing.T) {
	moments, deletions := int(proc.Number(t, "RESCUE_MOMENTS", 16)), int(proc.Number(t, "RESCUE_DELETIONS", 6))
	every := int(proc.Number(t, "RESCUE_KAFKA_EVERY", uint64(moments)))
	for name, writer := range map[string]starter{"Kafka": kafkaWriter, "Tidemark": startTidemark} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			d := disk{vfs.OS(), []string{root + "/a", root + "/b"}, "1"}
			h := recordHistory(t, d, writer, proc.Number(t, "SEED", 2), moments, deletions)
			h.checkMoments(t, root+"/copy", func(i int, d disk, want view) {
				if i%every == every/2 {
					askKafka(t, d, want)
				}
			})
			want := askKafka(t, h.disk, h.checkCut(t, h.checkUndelete(t)))
			h.checkAdopt(t, want, name == "Tidemark")
			askKafka(t, h.disk, want)
		})
	}
}
