//go:build oracle

package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/kafka/metadata"
)

// folder returns where our broker keeps a topic's partition.
func (m membership) folder(topic string) string {
	path := filepath.Join(m.ours.Dir, topic+"-0")
	if _, err := os.Stat(path); err != nil {
		return filepath.Join(m.second, topic+"-0")
	}
	return path
}

// backUp copies a directory, and returns the function that restores it.
func (membership) backUp(t *testing.T, dir string) func() {
	saved := t.TempDir()
	must(t, os.CopyFS(saved, os.DirFS(dir)))
	return func() { must(t, errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(saved)))) }
}

// endAsLastLeader ends our broker while it is the only in-sync replica of a topic. The Java broker has all records, but
// the controller does not know that.
func (m membership) endAsLastLeader(t *testing.T, topic string, end func()) {
	t.Helper()
	for {
		m.WaitInSync(t, topic)
		m.java.Freeze(t)
		image := m.awaitRecord(t, "the fencing of Kafka", func(i *metadata.Image) bool { return i.Broker(1).Fenced })
		if image.Topic(topic).Partition(0).Leader == 2 {
			break
		}
		m.java.Thaw(t) // a busy machine has fenced our broker first
	}
	end()
	m.java.Thaw(t)
}

// staysLeaderless checks the topics once both brokers are unfenced, which is when the controller elects.
func (m membership) staysLeaderless(t *testing.T, topics ...string) {
	t.Helper()
	image := m.awaitRecord(t, "both brokers", func(i *metadata.Image) bool {
		return i.Broker(1).Active() && i.Broker(2).Active()
	})
	for _, topic := range topics {
		if p := image.Topic(topic).Partition(0); p.Leader != metadata.NoLeader {
			t.Fatalf("%s has a leader: %+v", topic, p)
		}
		m.awaitProbe(t, m.ours, http.StatusOK, topic+"-0")
	}
}

// recovers holds an unclean election, and checks that no record is lost and that our broker can lead again.
func (m membership) recovers(t *testing.T, topic string, end int64) {
	t.Helper()
	m.electUnclean(t, topic)
	m.ElectPreferred(t, topic)
	m.holds(t, topic, end, m.java, m.ours)
}

func (m membership) vanishedLog(t *testing.T) {
	m.seed(t, "vanished", 2, 1)
	m.seed(t, "sole", 2)
	m.seed(t, "intact", 2)
	for _, topic := range []string{"vanished", "sole", "intact"} {
		m.awaitDirectories(t, topic)
	}
	m.holds(t, "vanished", seeded, m.java)
	m.endAsLastLeader(t, "vanished", func() { m.ours.Kill(t) })
	must(t, errors.Join(os.RemoveAll(m.folder("vanished")), os.RemoveAll(m.folder("sole"))))
	m.ours.Start(t)
	m.ours.awaitOutput(t, "has a new id", "--election-type unclean --topic vanished", "--accept-lost-logs")
	m.staysLeaderless(t, "vanished", "sole")
	m.WaitInSync(t, "intact")

	// The folders exist again, empty. Neither that nor the flag may cost the Java broker its records.
	m.ours.Kill(t)
	m.ours.Start(t, "--accept-lost-logs")
	m.staysLeaderless(t, "vanished")
	m.fill(t, "sole")
	m.recovers(t, "vanished", seeded)
	m.holds(t, "intact", seeded, m.ours)
}

func (m membership) oldImage(t *testing.T) {
	m.ours.Freeze(t)
	restore := m.backUp(t, filepath.Join(m.ours.Dir, "__cluster_metadata-0"))
	m.ours.Thaw(t)
	m.seed(t, "newer", 2)
	m.ours.Kill(t)
	restore()
	m.ours.Start(t)
	m.WaitInSync(t, "newer")
	m.holds(t, "newer", seeded, m.ours)
}

func (m membership) oldDisk(t *testing.T) {
	m.stop(t)
	restore := m.backUp(t, filepath.Dir(m.folder("vanished")))
	m.ours.Start(t)
	m.fill(t, "vanished")
	m.holds(t, "vanished", 2*seeded, m.java)
	m.endAsLastLeader(t, "vanished", func() { m.stop(t) })
	restore()
	m.ours.Start(t)
	m.ours.awaitOutput(t, "previous_epoch=-1", "is an old copy")
	m.staysLeaderless(t, "vanished")
	m.recovers(t, "vanished", 2*seeded)
}

func (m membership) emptiedDisk(t *testing.T) {
	m.endAsLastLeader(t, "vanished", func() { m.stop(t) })
	for _, dir := range []string{m.ours.Dir, m.second} {
		entries, err := os.ReadDir(dir)
		must(t, err)
		for _, e := range entries {
			if e.Name() != "meta.properties" {
				must(t, os.RemoveAll(filepath.Join(dir, e.Name())))
			}
		}
	}
	m.ours.Start(t)
	m.staysLeaderless(t, "vanished", "intact")
	m.recovers(t, "vanished", 2*seeded)
}

func (m membership) failedDisk(t *testing.T) {
	m.CreateTopic(t, "spread", nil, slices.Repeat([][]int32{{2, 1}}, 6)...)
	m.WaitInSync(t, "spread")
	m.ElectPreferred(t, "spread")
	m.awaitDirectories(t, "spread")
	must(t, os.Rename(m.second, m.second+".away")) // the next checkpoint fails
	m.awaitProbe(t, m.ours, http.StatusOK, "is offline")
	m.awaitRecord(t, "the report of the failure", func(i *metadata.Image) bool { return len(i.Broker(2).LogDirs) == 1 })
	m.WaitFor(t, "spread", "no leader on the failed disk", func(p Partition) bool {
		_, err := os.Stat(filepath.Join(m.ours.Dir, fmt.Sprint("spread-", p.Partition)))
		return err == nil || p.Leader != 2
	})
	m.stop(t)
	m.ours.Launch(t)
	m.ends(t, m.ours, "mount it", "--ignore-formatted")
	must(t, os.Rename(m.second+".away", m.second))
	m.ours.Start(t)
	m.ours.awaitOutput(t, "previous_epoch=-1")
	m.WaitInSync(t, "spread")
}
