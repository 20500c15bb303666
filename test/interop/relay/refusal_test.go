//go:build oracle

package relay

import (
	"maps"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/golden"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/versions"
)

// refusal returns what Tidemark says when it refuses a start. No file in dir may change.
func refusal(t *testing.T, dir string, args ...string) string {
	t.Helper()
	before := contents(t, dir)
	r := proc.Run(t, "", proc.Tidemark(t), args...)
	if r.Exit != 1 {
		t.Fatalf("exit status %d, want 1\n%s", r.Exit, r.Stderr)
	}
	if after := contents(t, dir); !maps.Equal(before, after) {
		t.Errorf("the files were %v, and are %v", before, after)
	}
	return r.Stderr
}

func TestVersionsRefusedTakeOver(t *testing.T) {
	versions.Closed(t, versions.TakeOver, func(t *testing.T, r versions.Release) {
		if !r.ZooKeeper {
			upgradeAsAdvised(t, r.Version)
			return
		}
		dir := golden.OlderKafka(t, r.Version)
		said := refusal(t, dir, "serve", "--data", dir, "--listen", "127.0.0.1:0", "--set", "tidemark.admin.listener=")
		if !strings.Contains(said, "ZooKeeper mode") {
			t.Errorf("the refusal does not name the cause: %s", said)
		}
	})
}

var upgradeAdvice = regexp.MustCompile(`start Kafka 3\.9 on these directories, and run: kafka-features\.sh ([^"\n]*)`)

// upgradeAsAdvised takes a directory without a metadata.version the way that the refusal names.
func upgradeAsAdvised(t *testing.T, version string) {
	w, _ := install(t, version, installation{dirs: 1})
	s := w.start(leg{kafka: true})
	w.changeTopics(s)
	w.write(s)
	w.transactions(s)
	w.commitGroup(s)
	kept := newSettings(w, acls, quotas)
	w.level = "3.3" // Kafka 3.2 has these settings too
	kept.change(s)
	s.Stop(t)

	said := refusal(t, w.dirs[0], w.serveArgs()...)
	advice := upgradeAdvice.FindStringSubmatch(said)
	if advice == nil {
		t.Fatalf("no advice in: %s", said)
	}
	w.kafka, w.level = oracle.Get(t, "3.9.2"), ""
	w.node.Kafka = w.kafka
	s = w.start(leg{kafka: true})
	w.kafka.MustTool(t, "kafka-features", strings.Fields(strings.ReplaceAll(advice[1], "HOST:PORT", s.Addr))...)
	w.lead(s)
	s.Stop(t)

	w.parts = []part{kept}
	for _, l := range legs("T K") {
		w.run(l)
	}
}
