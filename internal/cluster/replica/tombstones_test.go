package replica

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/logview"
)

// absentDuringCompaction returns broker 2 after an absence in which the others have removed their second segment. Like
// Kafka, the leaders of a testCluster report no expiry bounds.
func absentDuringCompaction(t *testing.T, absence time.Duration) (*testCluster, *node) {
	w := newTestCluster(t, 1)
	for _, n := range w.nodes {
		n.disk.SetClock(w.clock)
		cfg := n.p.log.Config()
		cfg.CleanupPolicy = commitlog.CleanupCompact
		n.p.log.UpdateConfig(cfg)
	}
	for _, followers := range [][]int32{{1, 2}, {1}, {1}} {
		w.leader().write(9, 9, 9, 9)
		w.run(followers...)
		w.must(w.nodes[0].p.log.Roll())
		w.must(w.nodes[1].p.log.Roll())
	}
	for _, n := range w.nodes[:2] {
		held, err := n.p.log.Snapshot(logview.All)
		w.must(err)
		empty := &logview.ReplacementWriter{Log: n.p.log, BufferBytes: 1}
		w.must(empty.Open(held.Segments[1].BaseOffset()))
		w.must(empty.Finish())
		w.must(n.p.log.Commit(logview.Edit{Old: held.Segments[1:2], New: empty.Done}))
		held.Release()
	}
	w.pass(absence)
	return w, w.nodes[2]
}

func TestFollowerOfKafkaCopiesAgainOnlyAfterALongAbsence(t *testing.T) {
	for absence, want := range map[time.Duration]int{time.Hour: 0, 48 * time.Hour: 1} {
		w, n := absentDuringCompaction(t, absence)
		var output strings.Builder
		n.cluster.logger = slog.New(slog.NewTextHandler(&output, nil))
		w.run(1, 2)
		if got := strings.Count(output.String(), "may have missed"); got != want || len(w.partition.ISR) != 3 {
			t.Errorf("after %v: %d warnings, ISR %v", absence, got, w.partition.ISR)
		}
	}
}
