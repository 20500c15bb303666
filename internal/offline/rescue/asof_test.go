package rescue

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func newDisk() disk { return disk{vfs.NewMem(), []string{"/a"}, "1"} }

// produceDated writes one batch to partition 0, with a clock that is wrong by skew.
func (c *client) produceDated(topic string, skew time.Duration) {
	r := newRecord(topic, 0, "dated")
	r.Timestamp = time.Now().Add(skew)
	check(c.t, c.ProduceSync(c.t.Context(), r).FirstErr())
}

// produceAhead writes five batches. The third is dated half an hour ahead.
func (c *client) produceAhead(topic string) {
	for _, skew := range []time.Duration{0, 0, 30 * time.Minute, 0, 0} {
		c.produceDated(topic, skew)
	}
}

// endsAsOf makes the copy /copy, and returns the end of partition 0 of each topic.
func (d disk) endsAsOf(t *testing.T, as AsOfOptions) map[string]int64 {
	t.Helper()
	ends, o := map[string]int64{}, d.options(t)
	o.Report = func(v any) {
		if p, ok := v.(Partition); ok && p.Partition == 0 && !kafka.IsInternalTopic(p.Topic) {
			ends[p.Topic] = p.EndOffset
		}
	}
	as.To = "/copy"
	check(t, d.fs.RemoveAll(as.To))
	_, err := asOf(as)(d, o)
	check(t, err)
	return ends
}

// nextProducerID returns the id that a broker on the disk gives to its first producer.
func (d disk) nextProducerID(t *testing.T) (id int64) {
	d.on(vfs.Overlay(d.fs)).serve(t, startTidemark, func(c *client) {
		eventually.NoError(c.t, func() (err error) {
			id, _, err = c.ProducerID(t.Context())
			return err
		})
	})
	return id
}

func TestAsOfEndsBeforeALaterProducerID(t *testing.T) {
	d, timeMs := newDisk(), int64(0)
	d.serve(t, startTidemark, func(c *client) {
		c.create("t", 1)
		plain := connect(t, c.addr, kgo.DisableIdempotentWrite())
		defer plain.Close()
		plain.produceDated("t", 0)
		timeMs = mark()
		for range 20 { // several segments
			c.produceDated("t", -24*time.Hour)
		}
		plain.produceDated("t", -24*time.Hour)
	})
	for _, late := range []bool{false, true} {
		same(t, "ends", map[string]int64{"t": 1}, d.endsAsOf(t, AsOfOptions{TimeMs: timeMs, KeepLate: late}))
	}
	same(t, "next producer id", d.nextProducerID(t), d.copiedTo("/copy").nextProducerID(t))
}

func TestAsOfSeeksLaterProducersOnlyInLaterSegments(t *testing.T) {
	const early = 40 // several segments
	d, timeMs := newDisk(), int64(0)
	d.fs.(*vfs.Mem).SetClock(time.Now)
	d.serve(t, startTidemark, func(c *client) {
		c.create("t", 1)
		plain := connect(t, c.addr, kgo.DisableIdempotentWrite())
		defer plain.Close()
		for range early {
			plain.produceDated("t", -time.Hour)
		}
		timeMs = mark()
		for range 20 {
			c.produceDated("t", -time.Hour)
		}
	})
	segments, err := listSegments(d.fs, d.dirOf(t, "t").path)
	check(t, err)
	// Both runs change the modification times, because that alone causes a check of the segments.
	reads := func(age time.Duration) (n int) {
		for _, s := range segments {
			if s.limit <= early {
				check(t, d.fs.Chtimes(s.path(layout.Log), time.UnixMilli(timeMs).Add(-age)))
			}
		}
		counted := d.on(faultfs.Wrap(d.fs, faultfs.Func(func(op faultfs.Op, name string) error {
			if op == faultfs.ReadAt && name == segments[0].path(layout.Log) {
				n++
			}
			return nil
		})))
		same(t, "ends", map[string]int64{"t": early}, counted.endsAsOf(t, AsOfOptions{TimeMs: timeMs}))
		return n
	}
	if recent, old := reads(time.Millisecond), reads(time.Hour); old >= recent {
		t.Errorf("a segment from long before the time is read %d times, a recent one %d times", old, recent)
	}
}

func TestAsOfEndsBeforeALaterProducerEpoch(t *testing.T) {
	d, timeMs := newDisk(), int64(0)
	d.serve(t, startTidemark, func(c *client) {
		for _, topic := range []string{"first", "bumped", "new", "open"} {
			c.create(topic, 1)
		}
		x, open := c.begin("bumped"), c.begin("open")
		x.produce("first", 0, "a")
		x.end(true)
		open.produce("open", 0, "a")
		timeMs = mark()
		open.end(true)
		for _, id := range []string{"bumped", "new"} {
			c.begin(id).produceDated(id, -time.Hour)
		}
	})
	same(t, "ends", map[string]int64{"first": 2, "bumped": 0, "new": 0, "open": 1},
		d.endsAsOf(t, AsOfOptions{TimeMs: timeMs}))
}

func TestAsOfReachesThePositionsOfGroups(t *testing.T) {
	d, timeMs := newDisk(), int64(0)
	want := map[string]int64{"committed": 5, "rewound": 5, "pending": 5, "shared": 5, "unread": 2, "afterwards": 2,
		"beyond": 2, "premature": 2, "reused": 2}
	d.serve(t, startTidemark, func(c *client) {
		_, err := c.admin.CreateTopic(t.Context(), 1, 1, nil, kafka.ShareStateTopic)
		check(t, err)
		c.create("reused", 1)
		c.commit("billing", "reused", 0, c.produce("reused", 0, "a", "b", "c", "d", "e"))
		c.delete("reused")
		for topic := range want {
			c.create(topic, 1)
			c.produceAhead(topic)
		}
		c.commit("billing", "committed", 0, 3)
		c.commit("billing", "rewound", 0, 5)
		c.commit("billing", "rewound", 0, 0)
		c.commit("billing", "beyond", 0, 6)
		c.commit("billing", "premature", 0, 6)
		c.begin("x").commit("billing", "pending", 5)
		topics, err := c.admin.ListTopics(t.Context(), "shared")
		check(t, err)
		c.setShareStart(sharestate.Key{Group: "g", TopicID: kafka.UUID(topics["shared"].ID)}, 4)
		timeMs = mark()
		c.commit("billing", "afterwards", 0, 5)
		c.produce("committed", 0, "later")
	})
	d.serve(t, startTidemark, func(c *client) { c.produce("premature", 0, "of a later epoch") })
	same(t, "ends", want, d.endsAsOf(t, AsOfOptions{TimeMs: timeMs}))
	d.copiedTo("/copy").verify(t)

	d.dropTopicIDsOfCommits(t)
	same(t, "ends without topic ids", want, d.endsAsOf(t, AsOfOptions{TimeMs: timeMs}))
	same(t, "end without history", 2, d.endsAsOf(t, AsOfOptions{TimeMs: timeMs, CurrentTopics: true})["reused"])
}

// dropTopicIDsOfCommits rewrites __consumer_offsets as brokers before Kafka 4.1 would have written it.
func (d disk) dropTopicIDsOfCommits(t *testing.T) {
	p, f := &planRunner{Options: d.options(t), ctx: t.Context()}, d.dirOf(t, kafka.OffsetsTopic)
	var batches [][]byte
	check(t, p.eachRecord(f, func(h record.Header, r *record.Record) {
		o, value := record.DefaultBuilderOptions(), r.Value
		o.BaseOffset, o.LeaderEpoch = r.Offset, h.LeaderEpoch
		if offset, err := stored.DecodeCommit(value); err == nil {
			offset.TopicID = kafka.ZeroUUID
			value = offset.AppendTo(nil)
		}
		b := record.NewBuilder(o)
		check(t, b.Append(r.Timestamp, r.Key, value, nil))
		batches = append(batches, b.Bytes())
	}))
	check(t, d.fs.RemoveAll(f.path))
	check(t, p.createEmpty(f))
	d.appendTo(t, f, batches...)
}

func (d disk) partitionDirs(t *testing.T, wanted func(*partitionDir) bool) []*partitionDir {
	p := &planRunner{Options: d.options(t), ctx: t.Context()}
	n, err := p.readNode(d.dirs, p.checkUnused)
	check(t, err)
	return slices.DeleteFunc(n.partitionDirs, func(f *partitionDir) bool { return !wanted(f) })
}

// dirOf returns the live directory of partition 0.
func (d disk) dirOf(t *testing.T, topic string) *partitionDir {
	return d.partitionDirs(t, func(f *partitionDir) bool { return f.PartitionDir == layout.PartitionDir{Topic: topic} })[0]
}

func (d disk) appendTo(t *testing.T, f *partitionDir, batches ...[]byte) {
	p := &planRunner{Options: d.options(t), ctx: t.Context()}
	check(t, p.changeLog(f, nil, 0, func(log *commitlog.Log) error {
		for _, b := range batches {
			if _, err := log.AppendAsFollower(b); err != nil {
				return err
			}
		}
		return nil
	}))
}

func TestAsOfIncludesEarlierLeaderEpochs(t *testing.T) {
	d, timeMs := newDisk(), int64(0)
	d.serve(t, startTidemark, func(c *client) {
		c.create("t", 1)
		c.produceAhead("t")
	})
	d.serve(t, startTidemark, func(c *client) {
		timeMs = mark()
		c.produce("t", 0, "later")
	})
	same(t, "end", 5, d.endsAsOf(t, AsOfOptions{TimeMs: timeMs})["t"])
	same(t, "end by timestamps alone", 2, d.endsAsOf(t, AsOfOptions{TimeMs: timeMs, CurrentTopics: true})["t"])
}

// The checkpoints of a killed broker can still have the lines of a topic that was deleted and created again.
func TestStartOffsetOfAnEarlierTopicIsNotApplied(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) {
		for _, topic := range []string{"reused", "trimmed"} {
			c.create(topic, 1)
			c.produce(topic, 0, "a", "b", "c")
			c.trim(topic)
		}
		c.delete("reused")
		c.create("reused", 1)
		c.produce("reused", 0, "d", "e", "f")
	})
	want := d.view(t)
	check(t, d.fs.Remove("/a/"+checkpoint.CleanShutdownFile))
	check(t, checkpoint.WriteOffsets(d.fs, "/a/"+checkpoint.LogStartOffsetFile,
		checkpoint.Offsets{{Topic: "reused"}: trimmedStart, {Topic: "trimmed"}: trimmedStart}))
	d.apply(t, asOf(AsOfOptions{TimeMs: math.MaxInt64, To: "/copy"}))
	same(t, "copy", want, d.copiedTo("/copy").view(t))

	for topic, first := range map[string]int64{"reused": 0, "trimmed": trimmedStart} {
		targets, err := target.Resolve(d.fs, []string{fmt.Sprintf("/a/%s-0", topic)})
		check(t, err)
		log, err := target.OpenLog(d.fs, targets[0], commitlog.DefaultConfig())
		check(t, err)
		same(t, "start of "+topic+" for export and cat", first, log.StartOffset())
		check(t, log.Close())
	}
}

// The restart forgets the open transaction, because its records are deleted. Its abort then gets no index entry.
func TestAsOfWithDeletedRecordsHidesAbortedOnes(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) {
		c.create("t", 1, "segment.ms", "1")
		c.begin("x").produce("t", 0, "a", "b")
		c.trim("t")
	})
	d.serve(t, startTidemark, func(c *client) {
		c.produce("t", 0, "c")
		mark()
		x := c.begin("x") // aborts the open transaction
		x.produce("t", 0, "d")
		x.end(true)
	})
	d.verify(t)
	d.apply(t, asOf(AsOfOptions{TimeMs: mark(), To: "/copy", KeepDeleted: true}))
	got := d.copiedTo("/copy").view(t)
	if got["t 0 start"] != "0" || got["t 0 @0"] != "" || got["t 0 @2"] == "" {
		t.Errorf("got %v", got)
	}
}
