package rescue

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/test/harness/eventually"
)

// withStore starts a broker whose remote storage is the directory /store.
func withStore(keepDeletedMs string) starter {
	return func(t *testing.T, d disk) (string, func()) {
		t.Helper()
		const plugin = "io.aiven.kafka.tieredstorage."
		props := d.properties()
		maps.Copy(props, map[string]string{
			"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.deleted.topics.keep.ms": keepDeletedMs,
			"log.initial.task.delay.ms": "0", "log.retention.check.interval.ms": "20",
			"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": "20",
			"remote.log.storage.manager.class.name": plugin + "RemoteStorageManager",
			"rsm.config.storage.backend.class":      plugin + "storage.filesystem.FileSystemStorage",
			"rsm.config.storage.root":               "/store", "rsm.config.chunk.size": "4096",
			"rlmm.config.remote.log.metadata.topic.num.partitions": "1",
		})
		b, err := broker.Start(t.Context(), broker.Options{Properties: props, FS: d.fs})
		check(t, err)
		return b.Addresses()[0], func() { check(t, b.Stop(context.Background())) }
	}
}

var startTiered = withStore("86400000")

// offload creates a tiered topic, and waits until only its last segment is local. It returns that segment's base.
func (d disk) offload(c *client, topic string) (localStart int64) {
	c.create(topic, 1, tieredKey, "true", "local.retention.bytes", "1", "file.delete.delay.ms", "0")
	for i := range 30 {
		c.produce(topic, 0, fmt.Sprint("k", i))
	}
	eventually.True(c.t, "one local segment", func() bool {
		segments, err := listSegments(d.fs, d.dirs[0]+"/"+topic+"-0")
		if err == nil && len(segments) == 1 {
			localStart = segments[0].base
		}
		return localStart > 0
	})
	return localStart
}

// objects returns the checksums of the remote segments of a topic.
func (d disk) objects(t *testing.T, topic string) map[string]string {
	sums := disk{fs: d.fs, dirs: []string{"/store"}}.sums(t)
	maps.DeleteFunc(sums, func(path, _ string) bool { return !strings.HasPrefix(path, "/store/"+topic+"-") })
	return sums
}

func (d disk) tieredView(t *testing.T) (v view) {
	d.clone().serve(t, startTiered, func(c *client) { v = c.await("cold", func(v view) bool { return len(v) > 0 }) })
	return v
}

// tieredNode has the topic cold, which starts at trimmedStart in remote storage.
type tieredNode struct {
	disk
	seen       view
	localStart int64
}

func TestToolsOnATieredNode(t *testing.T) {
	n := tieredNode{disk: newDisk()}
	check(t, n.fs.MkdirAll("/store", 0o755))
	n.serve(t, startTiered, func(c *client) {
		n.localStart = n.offload(c, "cold")
		c.trim("cold")
		n.seen = c.await("cold", func(v view) bool { return v["cold 0 start"] == fmt.Sprint(trimmedStart) })
	})
	n.verify(t)
	for name, test := range map[string]func(tieredNode, *testing.T){
		"as-of": tieredNode.testAsOf, "adopt": tieredNode.testAdopt, "undelete": tieredNode.testUndelete,
		"cut": tieredNode.testCut, "repair": tieredNode.testRepair,
	} {
		t.Run(name, func(t *testing.T) { test(tieredNode{n.clone(), n.seen, n.localStart}, t) })
	}
}

// testAsOf gives the copy the store of its source, and has it delete the topic.
func (n tieredNode) testAsOf(t *testing.T) {
	objects := n.objects(t, "cold")
	n.warns(t, asOf(AsOfOptions{TimeMs: mark(), To: "/copy"}), "tiered")
	copied := n.copiedTo("/copy")
	copied.verify(t)
	epochs, err := checkpoint.OpenLeaderEpochs(n.fs, "/copy/cold-0/"+layout.LeaderEpochFile)
	check(t, err)
	same(t, "start of the copy", n.localStart, epochs.Entries()[0].StartOffset)
	copied.clone().apply(t, adopt(AdoptOptions{ClusterID: otherCluster}))

	copied.serve(t, withStore("0"), func(c *client) {
		configs, err := c.admin.DescribeTopicConfigs(t.Context(), "cold")
		check(t, err)
		for _, one := range configs[0].Configs {
			if one.Key == tieredKey {
				same(t, tieredKey, "false", one.MaybeValue())
			}
		}
		c.delete("cold")
		copied.offload(c, "own")
		c.delete("own")
		eventually.True(t, "the copy has deleted its own objects", func() bool {
			return len(n.clone().objects(t, "own")) == 0
		})
	})
	same(t, "objects of the source", objects, n.objects(t, "cold"))
	same(t, "source", n.seen, n.tieredView(t))
}

func (n tieredNode) testAdopt(t *testing.T) {
	n.refuses(t, adopt(AdoptOptions{ClusterID: otherCluster}), "--own-store")
	n.refuses(t, adopt(AdoptOptions{NodeID: new(int32(7))}), "--own-store")
	n.apply(t, adopt(AdoptOptions{ClusterID: otherCluster, NodeID: new(int32(7)), OwnStore: true}))
	n.node = "7"
	same(t, "adopted", n.seen, n.tieredView(t))
}

func (n tieredNode) testUndelete(t *testing.T) {
	n.serve(t, startTiered, func(c *client) { c.delete("cold") })
	n.warns(t, undelete(UndeleteOptions{As: "warm"}), "name-taken")
	forgotten, emptied := n.clone(), n.clone()

	same(t, "warnings", nil, n.apply(t, undelete(UndeleteOptions{})))
	n.verify(t)
	same(t, "restored", n.seen, n.tieredView(t))

	forgotten.apply(t, adopt(AdoptOptions{NodeID: new(int32(7)), OwnStore: true})) // drops the history of the metadata
	forgotten.node = "7"
	forgotten.warns(t, undelete(UndeleteOptions{}), "no-history")
	isConfig := func(key, _ string) bool { return !strings.HasPrefix(key, "cold 0 ") }
	same(t, "restored without configs", n.seen.without(isConfig), forgotten.tieredView(t).without(isConfig))

	check(t, emptied.fs.Rename("/a/"+tier.MetadataTopic+"-0", "/elsewhere"))
	emptied.warns(t, undelete(UndeleteOptions{}), "tiered")
}

func (n tieredNode) testCut(t *testing.T) {
	objects := n.objects(t, "cold")
	n.warns(t, cut(CutOptions{Keys: [][]byte{[]byte("k3"), []byte("k29")}}), "tiered")
	same(t, "objects", objects, n.objects(t, "cold"))
	same(t, "only the local record goes", n.seen.without(func(key, _ string) bool { return key == "cold 0 @29" }),
		n.tieredView(t))

	n.serve(t, startTiered, func(c *client) { c.delete("cold") })
	n.warns(t, func(d disk, o Options) (*Summary, error) {
		targets, err := WithDeletedDirs(d.fs, d.dirs, nil)
		check(t, err)
		return Cut(t.Context(), targets, o, CutOptions{Keys: [][]byte{[]byte("k3")}})
	}, "tiered")
}

// testRepair loses the epochs of the remote segments, which only a broker can restore.
func (n tieredNode) testRepair(t *testing.T) {
	name := "/a/cold-0/" + layout.LeaderEpochFile
	epochs, err := checkpoint.OpenLeaderEpochs(n.fs, name)
	check(t, err)
	epochs.TruncateFromStart(n.localStart)
	check(t, epochs.Flush())
	check(t, n.fs.Remove("/a/cold-0/"+layout.FileName(n.localStart, layout.TimeIndex)))

	targets, err := target.Resolve(n.fs, n.dirs)
	check(t, err)
	summary, err := repair.Run(t.Context(), n.fs, targets, repair.Options{Settings: n.options(t).Settings, Apply: true})
	check(t, err)
	same(t, "findings left", 1, summary.Left)
	var found []string
	_, err = verify.Run(t.Context(), n.fs, targets, verify.Options{Settings: n.options(t).Settings,
		Report: func(f verify.Finding) {
			if f.Severity != verify.Note {
				found = append(found, fmt.Sprint(f.Kind, " ", strings.Contains(f.Repair, "start Tidemark")))
			}
		}})
	check(t, err)
	same(t, "findings", []string{"epochs-wrong true"}, found)

	n.serve(t, startTiered, func(c *client) {
		eventually.True(t, "the epochs are back", func() bool {
			epochs, err := checkpoint.OpenLeaderEpochs(n.fs, name)
			return err == nil && epochs.Entries()[0].StartOffset == trimmedStart
		})
		same(t, "records", n.seen, c.await("cold", func(view) bool { return true }))
	})
	n.verify(t)
}
