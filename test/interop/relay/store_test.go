//go:build oracle

package tiers

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/ledger"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
)

// Kafka and Tidemark take turns on one directory, one store and one server.properties. The layout changes between the
// turns, so each reads what the other has written plain, compressed and encrypted. The plug-in has no back end for S3
// here, so it uses the folder that rclone serves, and so does Tidemark in every other turn.
func TestKafkaAndTidemarkTakeTurns(t *testing.T) {
	k, home := oracle.Get(t, oracle.Version), t.TempDir()
	root := filepath.Join(home, s3test.Bucket)
	if err := os.Mkdir(root, 0o755); err != nil {
		t.Fatal(err)
	}
	w := newWorldOn(t, s3test.Rclone(t, home))
	prepare := func(layout tiertest.Layout) *oracle.Node {
		props := k.AivenStorage(t, root)
		maps.Copy(props, tiertest.Properties(layout.Settings(t, 700)))
		props["remote.fetch.max.wait.ms"], props["rlmm.config.remote.log.metadata.topic.num.partitions"] = "60000", "3"
		return k.Prepare(t, oracle.NodeOptions{Dir: w.dir, Properties: props})
	}
	for i, layout := range tiertest.Layouts {
		node := prepare(layout)
		w.kafkasTurn(node, i == 0)
		w.tidemarksTurn(node, i%2 == 1)
	}
	w.kafkasTurn(prepare(tiertest.Both), false)
	ledger.VerifyFiles(t, w.dir)
}

func (w *world) kafkasTurn(node *oracle.Node, first bool) {
	w.t.Helper()
	node = node.Run(w.t)
	w.connect(node.Addr, node.Log)
	w.NoLatest = true // Kafka looks for the largest timestamp in local segments alone
	if first {
		w.create()
	} else {
		w.check()
		w.mustConfigure("local.retention.ms", "-1")
	}
	w.write(14)
	w.awaitCopies()
	w.check()
	w.awaitStore()
	node.Stop(w.t)
	for _, line := range node.Errors() {
		w.t.Errorf("Kafka has logged: %s", line)
	}
}

// tidemarksTurn ends with an empty local log, so that Kafka has nothing but the store, the epochs and the log start.
func (w *world) tidemarksTurn(node *oracle.Node, overS3 bool) {
	w.t.Helper()
	args := []string{"serve", "--config", node.Config, "--set", "tidemark.admin.listener="}
	for key, value := range w.server.Properties() {
		if overS3 && strings.HasPrefix(key, "rsm.config.storage.") {
			args = append(args, "--set", key+"="+value)
		}
	}
	p := proc.Start(w.t, "tidemark", proc.Tidemark(w.t), args...)
	p.WaitListening(w.t, node.Addr)
	oracle.WaitReady(w.t, p, node.Addr)
	w.connect(node.Addr, p.Log)
	w.check()
	w.write(14)
	w.deleteRecords(w.events.Start + 12)
	w.mustConfigure("local.retention.ms", "1")
	w.awaitOffset(earliestLocal, "an empty local log", func(got int64) bool { return got == w.events.End })
	w.awaitStore()
	w.check()
	if p.Stop(w.t) != 0 || strings.Contains(p.Log(), "level=ERROR") {
		w.t.Errorf("Tidemark has logged:\n%s", proc.Tail(p.Log(), 30))
	}
}
