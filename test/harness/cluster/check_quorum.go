//go:build oracle

package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// JudgeQuorum checks that no epoch had two active controllers, that no committed record has changed, and that the
// metadata logs of the running nodes end up with the same bytes. The witnesses are what clients have seen.
func (c *Cluster) JudgeQuorum(t testing.TB, witnessed ...reign) {
	t.Helper()
	reigns := slices.Concat(c.recordMetadata(t).reigns(), c.announcedReigns(), witnessed)
	must(t, oneControllerPerEpoch(reigns))
	c.compareMetadataLogs(t)
}

func oneControllerPerEpoch(reigns []reign) error {
	active := map[int32]int32{}
	for _, r := range reigns {
		if other, known := active[r.epoch]; known && other != r.controller {
			return fmt.Errorf("epoch %d had two active controllers: %d and %d", r.epoch, other, r.controller)
		}
		active[r.epoch] = r.controller
	}
	return nil
}

// reigns reads the LeaderChange records.
func (ch chronicle) reigns() (reigns []reign) {
	const leaderChange = 2
	for _, r := range ch {
		if r.Attrs.IsControl() && r.Key[3] == leaderChange {
			reigns = append(reigns, reign{r.LeaderEpoch, int32(binary.BigEndian.Uint32(r.Value[2:]))})
		}
	}
	return reigns
}

var announcement = regexp.MustCompile(`is the active controller.* epoch=(\d+)`)

// announcedReigns reads the output of Tidemark's controllers.
func (c *Cluster) announcedReigns() (reigns []reign) {
	for _, n := range c.Controllers {
		for _, match := range announcement.FindAllStringSubmatch(n.History(), -1) {
			epoch, _ := strconv.ParseInt(match[1], 10, 32) // the pattern has checked it
			reigns = append(reigns, reign{int32(epoch), n.ID})
		}
	}
	return reigns
}

func (c *Cluster) compareMetadataLogs(t testing.TB) {
	t.Helper()
	retry(t, "equal metadata logs", func(context.Context) error {
		copies, err := metadataLogs(c.Nodes())
		if err != nil {
			return err
		}
		return equalReplicas([][]storedLog{copies})
	})
}

// judgeMetadata is the part of [Load.Judge] for a load that has changed metadata.
func (w *Load) judgeMetadata(t testing.TB) {
	t.Helper()
	c := w.cluster
	c.CreateTopic(t, w.topic+"-last", nil, c.firstBrokers()) // a log that begins at a snapshot needs a record
	c.JudgeQuorum(t, slices.Collect(maps.Keys(w.reigns))...)
	committed, err := c.committed.changes()
	must(t, err)
	must(t, holdsInOrder(committed, w.changes))
	for _, n := range c.live() {
		retry(t, "the acknowledged metadata at "+n.String(), func(ctx context.Context) error {
			committed, err := c.recordMetadata(t).changes() // a request whose client has given up can come late
			return errors.Join(err, n.shows(ctx, committed))
		})
	}
	t.Logf("passed: %d changes of metadata acknowledged, %d epochs with an active controller", len(w.changes),
		len(c.committed.reigns()))
}
