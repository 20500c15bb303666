package rescue

import (
	"maps"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

func (v view) renamed(from, to string) view {
	out := view{}
	for key, value := range v.of(from) {
		out[to+strings.TrimPrefix(key, from)] = value
	}
	return out
}

// recreateLost creates the topic lost again, with other partitions, configs and groups. It returns what clients must
// see after the old one has replaced it.
func (c *client) recreateLost(old view) view {
	c.create("lost", 3, "retention.bytes", "1000000")
	c.produce("lost", 0, "a", "b", "c")
	c.commit("billing", "lost", 0, 1)
	c.commit("shipping", "lost", 0, 2)
	c.commit("shipping", "lost", 2, c.produce("lost", 2, "d", "e"))
	c.trim("lost")
	want := c.await("lost", func(view) bool { return true }).renamed("lost", "lost-newer")
	maps.Copy(want, old)
	return want
}

func newRecreatedNode(t *testing.T, dirs ...string) (n smallNode, want view) {
	n = newSmallNode(t, dirs...)
	n.serve(t, startTidemark, func(c *client) { want = c.recreateLost(n.seen) })
	return n, want
}

var replace = undelete(UndeleteOptions{Replace: true, Wanted: func(name, _ string) bool { return name == "lost" }})

func TestUndeleteReplace(t *testing.T) {
	n, want := newRecreatedNode(t, "/a", "/b")
	before, timeMs := n.view(t), mark()
	n.refuses(t, undelete(UndeleteOptions{KeepAs: "x"}), "add --replace")
	n.warns(t, undelete(UndeleteOptions{Replace: true, KeepAs: "orders"}), "name-taken")
	named, legacy := n.clone(), n.clone()

	n.apply(t, replace)
	n.verify(t)
	same(t, "both topics", want, n.view(t))
	for _, dir := range n.dirs {
		points, err := checkpoint.ReadOffsets(n.fs, dir+"/"+checkpoint.RecoveryPointFile)
		check(t, err)
		if _, listed := points[kafka.TopicPartition{Topic: "lost", Partition: 2}]; listed {
			t.Errorf("%s still lists a partition of the replaced topic", dir)
		}
	}
	n.apply(t, asOf(AsOfOptions{TimeMs: timeMs, To: "/copy"}))
	same(t, "copy from before the replacement", before, n.copiedTo("/copy").view(t))

	named.apply(t, undelete(UndeleteOptions{Replace: true, KeepAs: "second"}))
	same(t, "chosen name", want.renamed("lost-newer", "second"), named.view(t).of("second"))

	legacy.dropTopicIDsOfCommits(t)
	legacy.apply(t, replace)
	same(t, "commits without topic ids", want, legacy.view(t))
}

func TestUndeleteReplaceWithOpenWork(t *testing.T) {
	n := newSmallNode(t, "/a")
	n.serve(t, startTidemark, func(c *client) {
		c.create("lost-newer", 1)
		c.create("lost", 1)
		x := c.begin("x")
		x.commit("shipping", "lost", x.produce("lost", 0, "open"))
	})
	future := "/a/" + layout.PartitionDir{Topic: "lost", State: layout.Future}.Name(kafka.UUID{1})
	check(t, n.fs.MkdirAll(future, 0o755))
	check(t, checkpoint.WritePartitionMetadata(n.fs, future+"/"+layout.PartitionMetadataFile, n.dirOf(t, "lost").id))

	n.warns(t, replace, "transaction")
	if _, err := n.fs.Stat(future); err == nil {
		t.Error("a copy of the replaced topic is still on its way to the restored one")
	}
	got := n.view(t)
	same(t, "restored", n.seen.of("lost"), got.of("lost"))
	same(t, "kept topic", []string{"2", "0"}, []string{got["lost-newer-2 0 end"], got["lost-newer-2 0 undecided"]})
}

func TestInterruptedReplace(t *testing.T) {
	n, want := newRecreatedNode(t, "/a", "/b")
	before := n.view(t)
	interrupt(t, n.disk.afterSync(), replace, func(d disk) {
		d.rejectedOr(t, before, want)
		if _, err := d.fs.Stat("/a/" + replaceMarkerDir); err == nil {
			for _, run := range []tool{undelete(UndeleteOptions{}), adopt(AdoptOptions{ClusterID: otherCluster}),
				asOf(AsOfOptions{To: "/copy"})} {
				d.refuses(t, run, "run it again first")
			}
		}
		d.apply(t, replace)
		same(t, "after a start in between", want, d.view(t))
	}, func(d disk) { same(t, "replaced", want, d.view(t)) })
}

func TestResumedReplaceNeedsTheSameTopic(t *testing.T) {
	n, _ := newRecreatedNode(t, "/a")
	check(t, n.fs.MkdirAll("/a/"+replaceMarkerDir, 0o755))
	check(t, n.fs.Rename("/a/lost-0", "/a/lost-newer-0"))
	none := func(string, string) bool { return false }
	n.refuses(t, undelete(UndeleteOptions{Replace: true, Wanted: none}), "same flags")
}

// addForeignBatch appends a batch whose producer id the metadata has not assigned.
func (d disk) addForeignBatch(t *testing.T, f *partitionDir, id int64) {
	p, o := &planRunner{Options: d.options(t), ctx: t.Context()}, record.DefaultBuilderOptions()
	check(t, p.readLog(f, func(l *storedLog) error {
		epochs, err := l.epochs()
		o.BaseOffset, o.LeaderEpoch = l.EndOffset(), epochs[len(epochs)-1].Epoch
		return err
	}))
	o.ProducerID, o.ProducerEpoch, o.BaseSequence = id, 0, 0
	b := record.NewBuilder(o)
	check(t, b.Append(mark(), nil, nil, nil))
	d.appendTo(t, f, b.Bytes())
}

func TestToolsSkipTheProducerIDsOfLogs(t *testing.T) {
	n := newSmallNode(t, "/a")
	ids := map[string]int64{"lost": 5000, "orders": 7999}
	for _, f := range n.partitionDirs(t, func(f *partitionDir) bool { return f.Partition == 0 && ids[f.Topic] > 0 }) {
		n.addForeignBatch(t, f, ids[f.Topic])
	}
	restored, adopted := n.clone(), n.clone()
	restored.apply(t, undelete(UndeleteOptions{}))
	same(t, "after undelete", 6000, restored.nextProducerID(t))
	adopted.apply(t, adopt(AdoptOptions{NodeID: new(int32(7))}))
	adopted.node = "7"
	same(t, "after adopt", 8000, adopted.nextProducerID(t))
	n.apply(t, asOf(AsOfOptions{TimeMs: mark(), To: "/copy"}))
	same(t, "after as-of", 8000, n.copiedTo("/copy").nextProducerID(t))
}
