//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/layout"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

func TestGoController(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Controller: Go, Brokers: Mixed, Secured: true})
	c.Run("kills", controllerKillsScenario)
	c.Run("restore", restoreScenario)
	c.Run("ledger", ledgerScenario(3))
	c.Finish(t)
}

// controllerKillsScenario kills the only controller three times per round, while clients write and topics are created.
// A broker dies with every third one, so that its successor has leaders to elect.
func controllerKillsScenario(t *testing.T, c *Cluster) {
	w, controller, kills := c.StartLoad(t, "kills"), c.Controllers[0], 3*roundCount(t)
	w.UseCoordinators(t)
	created := w.keepCreatingTopics(c.Broker(2))
	rng := newDice(t)
	for kill := range kills {
		if kill%3 == 1 {
			c.ElectPreferred(t, w.topic)
		}
		time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
		controller.Kill(t)
		if kill%3 == 1 {
			c.Broker(3).Kill(t)
		}
		time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
		c.restore(t)
		w.progressOf(t, "creator")
		w.Flow(t)
	}
	w.Judge(t)
	image := controller.storedImage(t)
	for name, id := range created {
		if image.TopicByID(id) == nil {
			t.Errorf("the creation of topic %s was acknowledged, but it does not exist", name)
		}
	}
	c.compareMetadataLogs(t)
	t.Logf("the controller was killed %d times, and %d topics were created", kills, len(created))
}

// keepCreatingTopics returns the acknowledged topics by name. The map may be read when the load has stopped.
func (w *Load) keepCreatingTopics(via *Node) map[string]kafka.UUID {
	created, number := map[string]kafka.UUID{}, 0
	conn := w.cluster.security.dialer().To(via.Addr, proc.Patience)
	w.repeat("creator", 200*time.Millisecond, func() error {
		number++
		topic := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("created-", number), NumPartitions: -1,
			ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{
				{Replicas: []int32{via.ID}}}}
		req := kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
		resp, err := req.RequestWith(w.ctx, conn)
		if err == nil && resp.Topics[0].ErrorCode != 0 {
			err = fmt.Errorf("error %d", resp.Topics[0].ErrorCode)
		}
		if err == nil {
			created[topic.Topic] = resp.Topics[0].TopicID
		}
		return err
	}, conn.Close)
	return created
}

func (n *Node) storedImage(t testing.TB) (image *metadata.Image) {
	retry(t, "the metadata of "+n.String(), func(context.Context) (err error) {
		image, err = metalog.ReadImage(vfs.OS(), n.Dir)
		return err
	})
	return image
}

// restoreScenario replaces the controller's disk while the brokers run. An old backup must be refused, and the copy of
// a broker must work.
func restoreScenario(t *testing.T, c *Cluster) {
	w, controller, backup := c.StartLoad(t, "restore"), c.Controllers[0], t.TempDir()
	copyMetadata := func(to, from string) {
		to, from = filepath.Join(to, layout.MetadataFolder), filepath.Join(from, layout.MetadataFolder)
		retry(t, "a copy during which no file is renamed", func(context.Context) error {
			return errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from)))
		})
	}
	restoreFrom := func(dir string) {
		must(t, os.RemoveAll(controller.Dir))
		controller.Format(t)
		copyMetadata(controller.Dir, dir)
		controller.Launch(t)
	}
	copyMetadata(backup, controller.Dir)
	c.CreateTopic(t, "after-backup", nil, []int32{1, 2, 3})
	var source *Node
	retry(t, "a stop after which a broker has all metadata", func(context.Context) error {
		c.restore(t)
		controller.stopCleanly(t)
		end := controller.storedImage(t).Offset()
		i := slices.IndexFunc(c.Brokers, func(n *Node) bool { return n.storedImage(t).Offset() == end })
		if i < 0 {
			return errors.New("all brokers lag")
		}
		source = c.Brokers[i]
		return nil
	})
	restoreFrom(backup)
	retry(t, "the controller to refuse the backup", func(context.Context) error {
		if controller.Running() || !strings.Contains(controller.Log(), "metadata is older than a broker's") {
			return errors.New(proc.Tail(controller.Log(), 5))
		}
		return nil
	})
	restoreFrom(source.Dir)
	c.CreateTopic(t, "after-restore", nil, []int32{1, 2, 3})
	c.WaitInSync(t, "after-backup")
	w.Judge(t)
	c.compareMetadataLogs(t)
}
