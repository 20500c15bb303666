package scenario

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// partitionDir returns where our broker keeps a topic's partition.
func (m Membership) partitionDir(topic string) string {
	path := filepath.Join(m.Joiner.Dir(), topic+"-0")
	if _, err := m.Joiner.FS.Stat(path); err != nil {
		return filepath.Join(m.second, topic+"-0")
	}
	return path
}

// endAsLastLeader ends our broker while it is the only in-sync replica of a topic. The existing broker has all records,
// but the controller does not know that.
func (m Membership) endAsLastLeader(t *testing.T, topic string, end func()) {
	t.Helper()
	for {
		m.WaitInSync(t, topic)
		m.Existing.Pause(t)
		image := m.awaitRecord(t, "the fencing of broker 1", func(i *metadata.Image) bool { return i.Broker(1).Fenced })
		if image.Topic(topic).Partition(0).Leader == 2 {
			break
		}
		m.Existing.Resume(t) // a busy machine has fenced our broker first
	}
	end()
	m.Existing.Resume(t)
}

// comparesLogs reports whether the controller can find the best replica by itself.
func (m Membership) comparesLogs() bool {
	return !slices.ContainsFunc(m.Nodes(), func(n *cluster.Node) bool { return n.Program != cluster.Go })
}

// staysLeaderless checks the topics once both brokers are unfenced, which is when the controller elects. A replicated
// topic must recover instead if the controller compares the logs.
func (m Membership) staysLeaderless(t *testing.T, topics ...string) {
	t.Helper()
	image := m.awaitRecord(t, "both brokers", func(i *metadata.Image) bool {
		return i.Broker(1).Active() && i.Broker(2).Active()
	})
	for _, topic := range topics {
		p := image.Topic(topic).Partition(0)
		if len(p.Replicas) > 1 && m.comparesLogs() {
			m.WaitInSync(t, topic)
			continue
		}
		if p.Leader != metadata.NoLeader {
			t.Fatalf("%s has a leader: %+v", topic, p)
		}
		m.Joiner.AwaitPage(t, "/ready", http.StatusOK, topic+"-0")
	}
}

// recovers holds an unclean election, and checks that no record is lost and that our broker can lead again.
func (m Membership) recovers(t *testing.T, topic string, end int64) {
	t.Helper()
	m.ElectUnclean(t, topic)
	m.ElectPreferred(t, topic)
	m.holds(t, topic, end, m.Existing, m.Joiner)
}

func (m Membership) vanishedLog(t *testing.T) {
	m.Seed(t, "vanished", 2, 1)
	m.Seed(t, "sole", 2)
	m.Seed(t, "intact", 2)
	for _, topic := range []string{"vanished", "sole", "intact"} {
		m.awaitDirectories(t, topic)
	}
	m.holds(t, "vanished", seeded, m.Existing)
	m.endAsLastLeader(t, "vanished", func() { m.Joiner.Kill(t) })
	must.Succeed(t, errors.Join(m.Joiner.FS.RemoveAll(m.partitionDir("vanished")),
		m.Joiner.FS.RemoveAll(m.partitionDir("sole"))))
	m.Joiner.Start(t)
	m.Joiner.AwaitLog(t, "has a new id", "--election-type unclean --topic vanished", "--accept-lost-logs")
	m.staysLeaderless(t, "vanished", "sole")
	m.WaitInSync(t, "intact")

	// The directories exist again, empty. Neither that nor the flag may cost the existing broker its records.
	m.Joiner.Kill(t)
	m.Joiner.Start(t, "--accept-lost-logs")
	m.staysLeaderless(t, "vanished")
	m.fill(t, "sole")
	m.recovers(t, "vanished", seeded)
	m.holds(t, "intact", seeded, m.Joiner)
}

func (m Membership) oldImage(t *testing.T) {
	m.Joiner.Pause(t)
	restore := m.Joiner.BackUp(t, filepath.Join(m.Joiner.Dir(), "__cluster_metadata-0"))
	m.Joiner.Resume(t)
	m.Seed(t, "newer", 2)
	m.Joiner.Kill(t)
	restore()
	m.Joiner.Start(t)
	m.WaitInSync(t, "newer")
	m.holds(t, "newer", seeded, m.Joiner)
}

func (m Membership) oldDisk(t *testing.T) {
	m.Joiner.Stop(t)
	restore := m.Joiner.BackUp(t, filepath.Dir(m.partitionDir("vanished")))
	m.Joiner.Start(t)
	m.fill(t, "vanished")
	m.holds(t, "vanished", 2*seeded, m.Existing)
	m.endAsLastLeader(t, "vanished", func() { m.Joiner.Stop(t) })
	restore()
	m.Joiner.Start(t)
	m.Joiner.AwaitLog(t, "previous_epoch=-1", "is an old copy")
	m.staysLeaderless(t, "vanished")
	m.recovers(t, "vanished", 2*seeded)
}

func (m Membership) emptiedDisk(t *testing.T) {
	m.endAsLastLeader(t, "vanished", func() { m.Joiner.Stop(t) })
	for _, dir := range []string{m.Joiner.Dir(), m.second} {
		entries, err := m.Joiner.FS.ReadDir(dir)
		must.Succeed(t, err)
		for _, e := range entries {
			if e.Name() != "meta.properties" {
				must.Succeed(t, m.Joiner.FS.RemoveAll(filepath.Join(dir, e.Name())))
			}
		}
	}
	m.Joiner.Start(t)
	m.staysLeaderless(t, "vanished", "intact")
	m.recovers(t, "vanished", 2*seeded)
}

func (m Membership) failedDisk(t *testing.T) {
	m.CreateTopic(t, "spread", nil, slices.Repeat([][]int32{{2, 1}}, 6)...)
	m.WaitInSync(t, "spread")
	m.ElectPreferred(t, "spread")
	m.awaitDirectories(t, "spread")
	must.Succeed(t, m.Joiner.FS.Rename(m.second, m.second+".away")) // the next checkpoint fails
	m.Joiner.AwaitPage(t, "/ready", http.StatusOK, "is offline")
	m.awaitRecord(t, "the report of the failure", func(i *metadata.Image) bool { return len(i.Broker(2).LogDirs) == 1 })
	m.WaitFor(t, "spread", "no leader on the failed disk", func(p cluster.Partition) bool {
		_, err := m.Joiner.FS.Stat(filepath.Join(m.Joiner.Dir(), fmt.Sprint("spread-", p.Partition)))
		return err == nil || p.Leader != 2
	})
	m.Joiner.Stop(t)
	m.Joiner.Launch(t)
	m.awaitExit(t, m.Joiner, "mount it", "--ignore-formatted")
	must.Succeed(t, m.Joiner.FS.Rename(m.second+".away", m.second))
	m.Joiner.Start(t)
	m.Joiner.AwaitLog(t, "previous_epoch=-1")
	m.WaitInSync(t, "spread")
}
