package cluster_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/proc"
)

// Two brokers on one host report the same free space, which is enough for one replica.
func TestMoveToVolumesThatLookAlike(t *testing.T) {
	t.Parallel()
	if !scenario.InMountNamespace(t) {
		return
	}
	t.Run("shared", func(t *testing.T) { addTwoReplicas(t, 1, 1, "not enough disk space") })
	t.Run("separate", func(t *testing.T) { addTwoReplicas(t, 2, 0, "Done:") })
}

func addTwoReplicas(t *testing.T, volumes, exit int, text string) {
	disks := make([]string, volumes)
	for i := range disks {
		disks[i] = t.TempDir()
		scenario.MountDisk(t, disks[i], 30<<20)
	}
	c := cluster.New(t, cluster.Options{Combined: cluster.AllGo[:1:1], Brokers: cluster.AllGo[1:],
		Settings: map[string]string{"broker.session.timeout.ms": "30000", "replica.lag.time.max.ms": "30000"}})
	c.Broker(1).Settings["tidemark.controller.open"] = "true"
	for i, n := range c.Brokers[1:] {
		n.Settings["metadata.log.dir"], n.Settings["log.dirs"] = n.Dir(), filepath.Join(disks[i%volumes], fmt.Sprint(n.ID))
	}
	c.Format(t)
	c.Launch(t)
	c.CreateTopic(t, "large", nil, []int32{1})
	c.FillBytes(t, "large", 16<<20)
	r := proc.Run(t, "", proc.Tidemark(t), "cluster", "set-replication-factor", "3", "--topic", "large", "--apply",
		"--bootstrap-server", c.Broker(1).Addr)
	if out := r.Stdout + r.Stderr; r.Exit != exit || !strings.Contains(out, text) || strings.Contains(out, "canceled") {
		t.Fatalf("got %+v, want exit status %d, %q and no canceled move", r, exit, text)
	}
	c.WaitFor(t, "large", "one new replica on each volume", func(p cluster.Partition) bool {
		return len(p.Replicas) == 1+volumes && len(p.ISR) == 1+volumes
	})
}
