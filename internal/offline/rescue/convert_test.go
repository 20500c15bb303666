package rescue

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/oldconfig"
	"tidemark/internal/offline/zookeeper"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// oldBroker is a smallNode whose metadata has moved to ZooKeeper. It also has the topic wide, with three partitions.
type oldBroker struct {
	disk
	seen    view
	cluster *zookeeper.Cluster
	config  map[string]string
}

func newOldBroker(t *testing.T) func() *oldBroker {
	n := newSmallNode(t, "/a", "/b")
	n.serve(t, startTidemark, func(c *client) {
		c.create("wide", 3)
		c.produce("wide", 0, "ann", "eve", "bob")
		c.trim("wide")
		n.seen = c.view()
	})
	stored, err := metalog.ReadOffline(n.fs, "/a")
	check(t, err)
	check(t, n.fs.RemoveAll("/a/"+layout.MetadataDir))
	for _, dir := range n.dirs {
		n.write(t, dir+"/meta.properties", "version=0\nbroker.id=1\ncluster.id=old\n")
	}
	n.afterSync()
	return func() *oldBroker {
		b := &oldBroker{n.clone(), n.seen, &zookeeper.Cluster{ID: "old", NextProducerID: 5000}, map[string]string{}}
		for topic := range stored.Image.Topics() {
			b.cluster.Topics = append(b.cluster.Topics, zookeeper.Topic{Name: topic.Name, ID: topic.ID,
				Configs: topicConfigs(stored.Image, topic.Name), Partitions: slices.Repeat([]zookeeper.Partition{
					{Replicas: []int32{1}, Started: true, ISR: []int32{1}, LeaderEpoch: 40}}, topic.NumPartitions())})
		}
		return b
	}
}

func (d disk) write(t *testing.T, name, text string) {
	check(t, vfs.WriteFileAtomic(d.fs, name, []byte(text)))
}

func (b *oldBroker) topic(name string) *zookeeper.Topic {
	return &b.cluster.Topics[slices.IndexFunc(b.cluster.Topics, func(t zookeeper.Topic) bool { return t.Name == name })]
}

// dirOf returns the path of a partition.
func (b *oldBroker) dirOf(name string) string {
	if _, err := b.fs.Stat("/a/" + name); err == nil {
		return "/a/" + name
	}
	return "/b/" + name
}

func (b *oldBroker) convert(d disk, o Options) (*Summary, error) {
	to := ConvertOptions{To: "/new/copy", Server: oldconfig.Server{Written: b.config, Values: b.config},
		Random: rand.Reader}
	if b.cluster != nil {
		to.ZooKeeper = func() (*zookeeper.Cluster, error) { return b.cluster, nil }
	}
	return Convert(context.Background(), d.dirs, o, to)
}

func (b *oldBroker) result() disk { return b.copiedTo("/new/copy") }

func (b *oldBroker) image(t *testing.T) *metadata.Image {
	stored, err := metalog.ReadOffline(b.fs, b.result().dirs[0])
	check(t, err)
	return stored.Image
}

func TestInterruptedConvert(t *testing.T) {
	b := newOldBroker(t)()
	before := b.sums(t)
	interrupt(t, b.disk, b.convert, func(d disk) { d.copiedTo("/new/copy").rejectedOr(t, b.seen, view{}) }, func(d disk) {
		same(t, "source", before, d.sums(t))
		same(t, "copy", b.seen, d.copiedTo("/new/copy").view(t))
	})
}

func TestConvertRejects(t *testing.T) {
	fresh := newOldBroker(t)
	remove := func(b *oldBroker, name string) { check(t, b.fs.RemoveAll(b.dirOf(name))) }
	for _, c := range []struct {
		want   string
		change func(*oldBroker)
	}{
		{`but ZooKeeper has cluster "other"`, func(b *oldBroker) { b.cluster.ID = "other" }},
		{"has the topic id", func(b *oldBroker) { b.topic("wide").ID[3]++ }},
		{"KRaft controller has taken over", func(b *oldBroker) { b.cluster.Migrating = true }},
		{"broker 1 is registered", func(b *oldBroker) { b.cluster.Brokers = []int32{1} }},
		{"the brokers [2] of the same cluster", func(b *oldBroker) { b.cluster.Brokers = []int32{2} }},
		{"only other brokers have wide-1", func(b *oldBroker) { b.topic("wide").Partitions[1].Replicas = []int32{2} }},
		{"not in sync for wide-1", func(b *oldBroker) {
			b.topic("wide").Partitions[1] = zookeeper.Partition{Replicas: []int32{1, 2}, Started: true, ISR: []int32{2}}
		}},
		{"no directory for wide-2", func(b *oldBroker) { remove(b, "wide-2") }},
		{"no directory for", func(b *oldBroker) { b.dirs = b.dirs[:1] }},
		{"no directory for wide-1", func(b *oldBroker) { b.cluster = nil; remove(b, "wide-1") }},
		{"no directory for wide-2", func(b *oldBroker) { b.cluster = nil; remove(b, "wide-2") }},
		{"lists 3 log directories", func(b *oldBroker) { b.cluster, b.config["log.dirs"] = nil, "/a,/b,/c" }},
		{"has tiered storage", func(b *oldBroker) { b.topic("wide").Configs["remote.storage.enable"] = "true" }},
		{"--config belongs to broker 2", func(b *oldBroker) { b.config["broker.id"] = "2" }},
		{"but /b to broker 2", func(b *oldBroker) { b.write(t, "/b/meta.properties", "version=0\nbroker.id=2\n") }},
		{"already in KRaft mode", func(b *oldBroker) {
			b.write(t, "/a/meta.properties", "version=1\nnode.id=1\ncluster.id=a")
		}},
		{"ZooKeeper has no metadata for /", func(b *oldBroker) {
			b.write(t, "/a/meta.properties", "version=0\nbroker.id=1\n")
			b.write(t, "/b/meta.properties", "version=0\nbroker.id=1\n")
			b.cluster.Topics = nil
		}},
		{"an ACL that Kafka 4 does not support", func(b *oldBroker) {
			b.cluster.ACLs = []zookeeper.ACL{{ResourceType: "Topic", Principal: "User:a", Operation: "Fly",
				PermissionType: "Deny"}}
		}},
		{"log.retention.hours", func(b *oldBroker) { b.config["log.retention.hours"] = "long" }},
		{"is in use", func(b *oldBroker) {
			_, err := b.fs.Lock("/b/" + layout.LockFile)
			check(t, err)
		}},
	} {
		b := fresh()
		c.change(b)
		b.refuses(t, b.convert, c.want)
		if _, err := b.fs.Stat("/new"); err == nil {
			t.Errorf("%s: the refusal has created the copy", c.want)
		}
	}
}

func TestConvert(t *testing.T) {
	fresh := newOldBroker(t)
	run := func(name string, test func(*testing.T, *oldBroker)) {
		t.Run(name, func(t *testing.T) { test(t, fresh()) })
	}
	run("with ZooKeeper", func(t *testing.T, b *oldBroker) {
		before := b.sums(t)
		same(t, "warnings", []string{"leftovers"}, b.apply(t, b.convert))
		b.result().verify(t)
		image := b.image(t)
		same(t, "next id and epoch", []int64{5000, 41},
			[]int64{image.NextProducerID(), int64(image.Topic("wide").Partition(0).LeaderEpoch)})
		b.result().serve(t, startTidemark, func(c *client) {
			same(t, "view", b.seen, c.view())
			same(t, "next offset", 3, c.produce("wide", 0, "next"))
		})
		same(t, "source", before, b.sums(t))
	})
	run("invalid names", func(t *testing.T, b *oldBroker) {
		valid := len(b.cluster.Topics)
		for _, name := range []string{"a b", kafka.MetadataTopic} {
			b.cluster.Topics = append(b.cluster.Topics,
				zookeeper.Topic{Name: name, Partitions: []zookeeper.Partition{{Replicas: []int32{1}}}})
		}
		same(t, "warnings", []string{"bad-name", "bad-name", "leftovers"}, b.apply(t, b.convert))
		same(t, "topics", valid, b.image(t).NumTopics())
	})
	run("killed, without ids", func(t *testing.T, b *oldBroker) {
		for _, dir := range b.dirs {
			b.write(t, dir+"/meta.properties", "version=0\nbroker.id=1\n")
			check(t, b.fs.Remove(dir+"/.kafka_cleanshutdown"))
			check(t, b.fs.Remove(dir+"/"+layout.RecoveryPointFile))
		}
		// Unlike in a real ZooKeeper cluster, the committed offsets of "orders" have a topic id, so it must keep that.
		for _, partition := range []string{"wide-0", "wide-1", "wide-2"} {
			check(t, b.fs.Remove(b.dirOf(partition)+"/"+layout.PartitionMetadataFile))
		}
		segments, err := listSegments(b.fs, b.dirOf("wide-0"))
		check(t, err)
		last := segments[len(segments)-1].path(layout.Log)
		whole, err := vfs.ReadFile(b.fs, last)
		check(t, err)
		b.write(t, last, string(whole)+string(whole[:30]))
		b.cluster.ID, b.topic("orders").ID, b.topic("wide").ID = "", kafka.ZeroUUID, kafka.ZeroUUID
		before := b.sums(t)
		b.apply(t, b.convert)
		got, want := b.result().view(t), maps.Clone(b.seen)
		want["wide id"] = got["wide id"]
		if got["wide id"] == b.seen["wide id"] {
			t.Error("the topic has no new id")
		}
		same(t, "view", want, got)
		same(t, "source", before, b.sums(t))
	})
	run("the end of a log is lost", func(t *testing.T, b *oldBroker) {
		segments, err := listSegments(b.fs, b.dirOf("wide-0"))
		check(t, err)
		b.write(t, segments[len(segments)-1].path(layout.Log), "torn")
		b.warns(t, b.convert, "lost-records")
		b.result().serve(t, startTidemark, func(c *client) { same(t, "next offset", 3, c.produce("wide", 0, "next")) })
	})
	run("ACLs without an authorizer", func(t *testing.T, b *oldBroker) {
		b.cluster.ACLs = []zookeeper.ACL{{ResourceType: "Topic", ResourceName: "wide", Principal: "User:a", Host: "*",
			Operation: "Read", PermissionType: "Deny"}}
		b.warns(t, b.convert, "no-authorizer")
	})
	run("an authorizer without ACLs", func(t *testing.T, b *oldBroker) {
		b.config["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
		b.config["allow.everyone.if.no.acl.found"] = "true"
		b.warns(t, b.convert, "open")
	})
	run("unfinished changes", func(t *testing.T, b *oldBroker) {
		wide := b.topic("wide")
		b.topic("orders").Deleting, wide.Moving = true, true
		wide.Partitions[0].Replicas, b.topic("orders").Partitions[0].Replicas = []int32{2, 1}, []int32{7}
		wide.Partitions = append(wide.Partitions, zookeeper.Partition{Replicas: []int32{1}})
		check(t, b.fs.MkdirAll("/a/unknown-0", 0o755))
		same(t, "warnings", []string{"deleted", "reassignment", "stray", "cluster", "leftovers"}, b.apply(t, b.convert))
		got := b.result().view(t)
		same(t, "ends", []string{"", "3", "0"}, []string{got["orders 0 end"], got["wide 0 end"], got["wide 3 end"]})
	})
	run("deletion is off", func(t *testing.T, b *oldBroker) {
		b.topic("orders").Deleting, b.config["delete.topic.enable"] = true, "false"
		b.apply(t, b.convert)
		same(t, "view", b.seen, b.result().view(t))
	})
	run("without a file", func(t *testing.T, b *oldBroker) {
		b.config = nil
		b.cluster.BrokerConfigs = map[string]map[string]string{"1": {"min.insync.replicas": "2", "log.segment.bytes": "99",
			"listener.name.ssl.ssl.key.password": "encryptedPassword:AAAA"}}
		b.warns(t, b.convert, "password")
		same(t, "defaults", map[string]string{"log.retention.ms": "-1", "min.insync.replicas": "2"},
			b.image(t).Config(metadata.ClusterConfigs).Map())
		same(t, "own configs", map[string]string{"log.segment.bytes": "1048576"},
			b.image(t).Config(metadata.ConfigResource{Type: metadata.ResourceBroker, Name: "1"}).Map())
	})
	run("an unknown default policy", func(t *testing.T, b *oldBroker) {
		b.config, b.topic("wide").Configs = nil, map[string]string{"retention.ms": "5"}
		b.warns(t, b.convert, "unknown-policy")
		same(t, "configs", b.topic("wide").Configs, topicConfigs(b.image(t), "wide"))
		check(t, b.fs.RemoveAll("/new"))
		b.write(t, filepath.Dir(b.dirOf("wide-0"))+"/"+checkpoint.CleanerOffsetFile, "0\n1\nwide 0 2\n")
		b.warns(t, b.convert, "was-compacted")
		same(t, "configs", "map[retention.bytes:-1 retention.ms:-1]", fmt.Sprint(topicConfigs(b.image(t), "wide")))
	})
	run("without ZooKeeper", func(t *testing.T, b *oldBroker) {
		b.cluster = nil
		b.warns(t, b.convert, "unknown-security")
		isConfig := func(key, _ string) bool { return strings.Contains(key, ".") }
		same(t, "view", b.seen.without(isConfig), b.result().view(t).without(isConfig))
		image := b.image(t)
		same(t, "configs", "map[cleanup.policy:delete retention.bytes:-1 retention.ms:-1] compact",
			fmt.Sprint(topicConfigs(image, "wide"), " ", topicConfigs(image, kafka.OffsetsTopic)["cleanup.policy"]))
		file, err := vfs.ReadFile(b.fs, "/new/copy/"+ServerFile)
		if !strings.Contains(string(file), "\noffsets.topic.num.partitions=1\n") ||
			image.NextProducerID() <= spareProducerIDs {
			t.Errorf("next producer id %d, and the file %s: %v", image.NextProducerID(), file, err)
		}
	})
	run("half of an internal topic", func(t *testing.T, b *oldBroker) {
		b.cluster = nil
		offsets := b.dirOf(kafka.OffsetsTopic + "-0")
		check(t, b.fs.Rename(offsets, offsets[:len(offsets)-1]+"1")) // the group billing does not belong there
		for _, number := range []string{"0", "2", "3", "4"} {
			check(t, b.fs.MkdirAll(offsets[:len(offsets)-1]+number, 0o755))
		}
		b.refuses(t, b.convert, "it has more than these 5 partitions")
	})
}
