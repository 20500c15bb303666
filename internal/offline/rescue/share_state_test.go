package rescue

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/test/harness/eventually"
	"tidemark/vfs"
)

// startPruning runs a broker that takes snapshots of share state and prunes its log at once.
func startPruning(t *testing.T, d disk) (string, func()) {
	props := d.properties()
	props["listeners"] = "PLAINTEXT://127.0.0.1:0"
	props["share.coordinator.state.topic.prune.interval.ms"] = "5"
	props["share.coordinator.cold.partition.snapshot.interval.ms"] = "5"
	b, err := broker.Start(t.Context(), broker.Options{Properties: props, FS: d.fs})
	check(t, err)
	return b.Addresses()[0], func() { check(t, b.Stop(t.Context())) }
}

func (c *client) setShareStart(k sharestate.Key, offset int64) {
	eventually.NoError(c.t, func() error {
		r, err := c.SeedBrokers()[0].Request(c.t.Context(), &kmsg.InitializeShareGroupStateRequest{GroupID: k.Group,
			Topics: []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: k.TopicID,
				Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StartOffset: offset}}}}})
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(r.(*kmsg.InitializeShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode)
	})
}

func (c *client) shareStart(k sharestate.Key) (offset int64) {
	eventually.NoError(c.t, func() error {
		r, err := c.SeedBrokers()[0].Request(c.t.Context(), &kmsg.ReadShareGroupStateSummaryRequest{GroupID: k.Group,
			Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{TopicID: k.TopicID,
				Partitions: make([]kmsg.ReadShareGroupStateSummaryRequestTopicPartition, 1)}}})
		if err != nil {
			return err
		}
		p := r.(*kmsg.ReadShareGroupStateSummaryResponse).Topics[0].Partitions[0]
		offset = p.StartOffset
		return kerr.ErrorForCode(p.ErrorCode)
	})
	return offset
}

// newShareNode returns a node whose share group had start offset 2 at timeMs and 3 later. Its log is pruned.
func newShareNode(t *testing.T) (d disk, k sharestate.Key, timeMs int64) {
	d = disk{vfs.NewMem(), []string{"/a"}, "1"}
	d.serve(t, startPruning, func(c *client) {
		_, err := c.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("-1")},
			kafka.ShareStateTopic)
		check(t, err)
		c.create("jobs", 1)
		c.produce("jobs", 0, "a", "b", "c")
		topics, err := c.admin.ListTopics(t.Context(), "jobs")
		check(t, err)
		k = sharestate.Key{Group: "g", TopicID: kafka.UUID(topics["jobs"].ID)}
		c.setShareStart(k, 2)
		timeMs = mark()
		c.setShareStart(k, 3)
		eventually.NoError(c.t, func() error {
			starts, err := c.admin.ListStartOffsets(t.Context(), kafka.ShareStateTopic)
			ends, endErr := c.admin.ListEndOffsets(t.Context(), kafka.ShareStateTopic)
			start, end := starts[kafka.ShareStateTopic][0].Offset, ends[kafka.ShareStateTopic][0].Offset
			if start < 1 || start != end-1 {
				err = fmt.Errorf("the log has the offsets %d to %d", start, end-1)
			}
			return errors.Join(err, endErr)
		})
	})
	return d, k, timeMs
}

func TestShareStateInRescueTools(t *testing.T) {
	d, k, timeMs := newShareNode(t)
	if kinds := d.apply(t, asOf(AsOfOptions{TimeMs: timeMs, To: "/copy"})); len(kinds) > 0 {
		t.Errorf("as-of warns of %q", kinds)
	}
	d.copiedTo("/copy").serve(t, startTidemark, func(c *client) { same(t, "start offset", 2, c.shareStart(k)) })

	folder := disk{d.fs, []string{"/a/" + kafka.ShareStateTopic + "-0"}, "1"}
	folder.refuses(t, cut(CutOptions{Offsets: [][2]int64{{1, 1}}}), kafka.ShareStateTopic)

	d.serve(t, startTidemark, func(c *client) {
		c.shareStart(k) // waits for the coordinator
		c.delete("jobs")
	})
	o, texts := d.options(t), []string(nil)
	o.Report = func(v any) { texts = append(texts, fmt.Sprint(v)) }
	_, err := undelete(UndeleteOptions{})(d, o)
	check(t, err)
	if !slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(s, "start offset 3 in jobs-0") }) {
		t.Errorf("undelete does not name the start offset: %q", texts)
	}
}

func TestAsOfBeforeTheOldestShareSnapshot(t *testing.T) {
	d, k, _ := newShareNode(t)
	var timeMs int64
	d.serve(t, startTidemark, func(c *client) {
		_, err := c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "segment.ms", Value: new("1")}},
			kafka.ShareStateTopic)
		check(t, err)
		timeMs = mark()
		mark()
		c.setShareStart(k, 1) // in a new segment
	})
	folder := "/a/" + kafka.ShareStateTopic + "-0"
	segments, err := listSegments(d.fs, folder)
	check(t, err)
	for _, suffix := range []string{".log", ".index", ".timeindex"} {
		check(t, d.fs.Remove(segments[0].path(suffix))) // as retention does after the next pruning
	}
	d.warns(t, asOf(AsOfOptions{TimeMs: timeMs, To: "/copy"}), "pruned")
}
