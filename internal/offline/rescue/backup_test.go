package rescue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/rawlog"
	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/vfs/faultfs"
)

// backUp adds a restore point with all records of a stopped node, and returns the options that restore it.
func (d disk) backUp(t *testing.T, edits ...func(*backup.Point)) BackupOptions {
	t.Helper()
	dir := backup.Dir{FS: d.fs, Path: d.dirs[0] + ".backup"}
	image, err := metalog.ReadImage(d.fs, d.dirs[0])
	check(t, err)
	w, err := dir.OpenWriter("source", time.Now)
	check(t, err)
	defer w.Close()
	p, runner := &backup.Point{ClusterID: "source", TimeMs: mark()}, planRunner{Options: d.options(t), ctx: t.Context()}
	for topic := range image.Topics() {
		if topic.Name == kafka.TransactionsTopic {
			continue
		}
		stored := &backup.Topic{Name: topic.Name, ID: topic.ID, Replicas: 1, Configs: topicConfigs(image, topic.Name)}
		p.Topics = append(p.Topics, stored)
		for number, state := range topic.Partitions() {
			f := d.partitionDirs(t, func(f *partitionDir) bool { return f.id == topic.ID && f.Partition == number })[0]
			check(t, runner.readLog(f, func(l *storedLog) error {
				start, err := l.startOffset(f)
				stored.Partitions = append(stored.Partitions,
					&backup.Partition{Start: start, End: l.EndOffset(), PlainEnd: l.EndOffset(), LeaderEpoch: state.LeaderEpoch})
				to := w.Copy(f.key())
				return errors.Join(err, to.Restart(topic.ID, start), l.eachBatch(0, func(c *rawlog.Cursor) {
					batch, err := c.Batch()
					if c.Header().LastOffset >= start {
						check(t, errors.Join(err, to.Append(batch)))
					}
				}), to.SkipTo(l.EndOffset()), to.Close())
			}))
		}
	}
	slices.SortFunc(p.Topics, func(a, b *backup.Topic) int { return strings.Compare(a.Name, b.Name) })
	withClusterConfig("log.index.size.max.bytes", "4096")(p)
	for _, edit := range edits {
		edit(p)
	}
	check(t, w.Add(p))
	return BackupOptions{From: dir, To: d.dirs[0] + ".new", NodeID: 1, Brokers: map[int32]string{1: ""},
		Controllers: []int32{1}}
}

func withRecord(body metadata.Body) func(*backup.Point) {
	value, _ := metadata.Record{Body: body}.AppendTo(nil)
	return func(p *backup.Point) { p.Records = append(p.Records, value) }
}

func withClusterConfig(key, value string) func(*backup.Point) {
	return withRecord(&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: key, Value: &value})
}

func withTopics(edit func(*backup.Topic)) func(*backup.Point) {
	return func(p *backup.Point) {
		for _, t := range p.Topics {
			edit(t)
		}
	}
}

func withReplicas(n int) func(*backup.Point) {
	return withTopics(func(t *backup.Topic) { t.Replicas = n })
}

func fromBackup(b BackupOptions) tool {
	return func(d disk, o Options) (*Summary, error) {
		b.From.FS = d.fs
		return FromBackup(context.Background(), o, b)
	}
}

// restored runs a restore, checks its warnings, and returns the new node.
func (d disk) restored(t *testing.T, b BackupOptions, warnings ...string) disk {
	t.Helper()
	same(t, "warnings", warnings, d.apply(t, fromBackup(b)))
	node := disk{d.fs, []string{b.To}, fmt.Sprint(b.NodeID)}
	node.verify(t)
	return node
}

// fillOrders writes a topic whose log starts in the middle of a batch, and a committed offset.
func (d disk) fillOrders(t *testing.T) (seen view) {
	d.serve(t, startTidemark, func(c *client) {
		c.create("orders", 2, "min.insync.replicas", "2")
		c.commit("billing", "orders", 0, c.produce("orders", 0, "ann", "eve", "bob"))
		c.trim("orders")
		x := c.begin("x")
		x.produce("orders", 0, "aborted")
		x.end(false)
		seen = c.view()
	})
	return seen
}

func TestRestoredNodeCanBeBackedUpAgain(t *testing.T) {
	d := newDisk()
	want, lastID := d.fillOrders(t), int64(0)
	for range 2 {
		d = d.restored(t, d.backUp(t, withReplicas(3)), "fewer-replicas")
		d.serve(t, startTidemark, func(c *client) {
			same(t, "restored node", want, c.view())
			x := c.begin("x")
			x.produce("orders", 0, "next")
			id, _, err := x.ProducerID(t.Context())
			check(t, err)
			same(t, "the producer id is new", true, id > lastID+999)
			x.end(true)
			want, lastID = c.view(), id
		})
	}
}

func TestBackupOfASingleNodeIsReplicatedInACluster(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) { c.create("orders", 1) })
	b := d.backUp(t, withClusterConfig(minISRKey, "1"))
	b.Brokers, b.Controllers = map[int32]string{1: "", 2: "", 3: ""}, []int32{1, 2, 3}
	d.restored(t, b)
	stored, err := metalog.ReadOffline(d.fs, b.To)
	check(t, err)
	image := stored.Image
	minISR, _ := image.Config(metadata.ClusterConfigs).Get(minISRKey)
	same(t, "min.insync.replicas", "2", minISR)
	same(t, "replicas", 3, len(image.Topic("orders").Partition(0).Replicas))
}

func TestRestoreEndsOpenTransactions(t *testing.T) {
	d, ids := newDisk(), map[string]int64{}
	d.serve(t, startTidemark, func(c *client) {
		c.create("orders", 1)
		for i, name := range []string{"committed", "open"} {
			x := c.begin(name)
			x.produce("orders", 0, name)
			x.commit("billing", "orders", int64(i+1))
			ids[name], _, _ = x.ProducerID(t.Context())
		}
	})
	b := d.backUp(t, withTopics(func(t *backup.Topic) { t.Partitions[0].Commit = []int64{ids["committed"]} }))
	d.restored(t, b).serve(t, startTidemark, func(c *client) {
		before := c.view()
		same(t, "offset and end", "1 4", before["orders 0 billing"]+" "+before["orders 0 end"])
		same(t, "visible records", []bool{true, false}, []bool{before["orders 0 @0"] != "", before["orders 0 @1"] != ""})

		// A producer that outlives the restore can neither commit nor continue its transaction.
		eventually.NoError(t, func() error {
			r, err := (&kmsg.EndTxnRequest{TransactionalID: "open", ProducerID: ids["open"], Commit: true}).
				RequestWith(t.Context(), c)
			if err == nil && r.ErrorCode != kerr.InvalidProducerIDMapping.Code {
				err = fmt.Errorf("EndTxn returns code %d", r.ErrorCode)
			}
			return err
		})
		o := record.DefaultBuilderOptions()
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = ids["open"], 0, 1, true
		late := record.NewBuilder(o)
		check(t, late.Append(mark(), nil, nil, nil))
		r, err := (&kmsg.ProduceRequest{TransactionID: new("open"), Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
			Topic: "orders", TopicID: d.dirOf(t, "orders").id,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: late.Bytes()}}}}}).RequestWith(t.Context(), c)
		check(t, err)
		same(t, "error of the late batch", kerr.InvalidProducerEpoch.Code, r.Topics[0].Partitions[0].ErrorCode)
		same(t, "afterwards", before, c.view())
	})
}

func TestNoRestoredGroupIsAheadOfTheData(t *testing.T) {
	d, key, _ := newShareNode(t)
	d.serve(t, startTidemark, func(c *client) {
		c.create("other", 1)
		c.commit("billing", "other", 0, 0)
		c.commit("billing", "jobs", 0, 99)
		c.setShareStart(key, 99)
	})
	d.dropTopicIDsOfCommits(t)
	b := d.backUp(t)
	b.Select = func(_ int, all []string) ([]string, error) { return all[:len(all)-1], nil }
	d.restored(t, b, "offset-ahead", "offsets-deleted", "offset-ahead").serve(t, startTidemark, func(c *client) {
		c.create("other", 1)
		v := c.view()
		same(t, "offsets", []string{"3", ""}, []string{v["jobs 0 billing"], v["other 0 billing"]})
		same(t, "start offset", 3, c.shareStart(key))
	})
}

func TestRestoreOfAnOldOrTieredTopic(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) { c.create("orders", 1) })
	node := d.restored(t, d.backUp(t, withTopics(func(t *backup.Topic) {
		t.ID, t.Partitions[0].LeaderEpoch = kafka.ZeroUUID, -1
		t.Configs = map[string]string{"message.format.version": "2.0", tieredKey: "TRUE", "local.retention.ms": "1",
			"remote.log.delete.on.disable": "true", "leader.replication.throttled.replicas": "0:7", "retention.ms": "-1"}
	})), "tiered")
	image, err := metalog.ReadImage(d.fs, node.dirs[0])
	check(t, err)
	same(t, "configs", map[string]string{"retention.ms": "-1", "cleanup.policy": "delete"}, topicConfigs(image, "orders"))
	same(t, "the id is reserved", false, image.Topic("orders").ID.Reserved())
	node.serve(t, startTidemark, func(c *client) { c.produce("orders", 0, "next") })
}

func TestRestoreWarnings(t *testing.T) {
	const day = 24 * time.Hour
	source := newDisk()
	source.serve(t, startTidemark, func(c *client) {
		c.create("t", 1)
		for _, age := range []time.Duration{8 * day, 5 * day, day} {
			check(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-age)}).FirstErr())
		}
		c.commit("billing", "t", 0, 1)
	})
	omit := func(p *backup.Point) {
		p.Omitted = []backup.Omission{{Kind: "topic", What: "a", Accepted: true}, {Kind: "credential", What: "b"}}
	}
	acl := withRecord(&metadata.AccessControlEntryRecord{ID: kafka.UUID{1}, ResourceType: 2, ResourceName: "t",
		PatternType: 3, Principal: "User:a", Host: "*", Operation: 3, PermissionType: 3})
	keep, plain := map[string]string{"retention.ms": "-1"}, withReplicas(1)
	for name, c := range map[string]struct {
		age  time.Duration
		edit func(*backup.Point)
		set  map[string]string
		want string // an exclamation mark means that the result is incomplete
	}{
		"fresh point":             {0, plain, nil, ""},
		"old point":               {day, plain, nil, "retention-off"},
		"old point, no retention": {9 * day, plain, keep, ""},
		"shorter retention":       {0, plain, map[string]string{"retention.ms": "200000000"}, "expired!"},
		"new size limit":          {0, plain, map[string]string{"retention.bytes": "100"}, "expired!"},
		"old size limit":          {0, withClusterConfig("log.retention.bytes", "100"), keep, ""},
		"all records are too old": {0, withClusterConfig("log.retention.ms", "60000"), nil, "retention-off"},
		"compacted by default":    {3 * day, withClusterConfig("log.cleanup.policy", "compact"), nil, ""},
		"omissions":               {0, omit, keep, "omitted omitted!"},
		"ACLs":                    {0, acl, keep, "no-authorizer"},
	} {
		var got []string
		d := source.clone()
		b, o := d.backUp(t, c.edit), d.options(t)
		b.Configs, o.Apply, o.Clock = c.set, false, func() time.Time { return time.Now().Add(c.age) }
		o.Report = func(v any) {
			if w, ok := v.(Warning); ok {
				got = append(got, w.Kind+map[bool]string{true: "!"}[w.Left])
			}
		}
		_, err := fromBackup(b)(d, o)
		check(t, err)
		same(t, name, c.want, strings.Join(got, " "))
	}
}

func TestRestoreFromBackupRefusals(t *testing.T) {
	d := newDisk()
	d.fillOrders(t)
	all, b := disk{fs: d.fs, dirs: []string{"/"}}, d.backUp(t)
	check(t, d.fs.MkdirAll("/disk/lost+found/#12", 0o700))
	for to, text := range map[string]string{"/a": "not empty", "/a.backup/x": "overlap", "/": "overlap"} {
		b.To = to
		all.refuses(t, fromBackup(b), text)
	}
	beforeSecond := mark()
	for _, body := range []metadata.Body{&metadata.ProducerIDsRecord{},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "orders", Name: tieredKey}} {
		all.refuses(t, fromBackup(d.backUp(t, withRecord(body))), "unexpected metadata record")
	}
	b = d.backUp(t)
	segments, err := listSegments(d.fs, "/a.backup/copies/4/orders-0")
	check(t, err)
	d.write(t, segments[0].path(".log"), "damaged")
	all.refuses(t, fromBackup(b), "backup verify shows which points are intact")
	d.write(t, b.From.Manifest(4), "damaged")
	all.refuses(t, fromBackup(b), "--point 3")
	check(t, d.fs.Remove(b.From.Manifest(4)))
	all.refuses(t, fromBackup(b), "is missing; to try an earlier restore point, pass --point 3")
	b.TimeMs = new(int64(1))
	all.refuses(t, fromBackup(b), "later than --time")

	check(t, d.fs.MkdirAll("/disk/.Trash-1000/files", 0o700))
	b.TimeMs, b.To = &beforeSecond, "/disk"
	d.restored(t, b).view(t)
	_, err = d.fs.Stat("/disk/lost+found/#12")
	check(t, err)
}

func TestInterruptedRestoreFromBackup(t *testing.T) {
	d := newDisk()
	want := d.fillOrders(t)
	b := d.backUp(t)
	interrupt(t, d.afterSync(), fromBackup(b), func(d disk) {
		if entries, _ := d.fs.ReadDir(b.To); len(entries) > 0 {
			d.copiedTo(b.To).rejectedOr(t, want)
		}
	}, func(d disk) { same(t, "restored node", want, d.copiedTo(b.To).view(t)) })
}

func TestControllerRejectsInterruptedRestore(t *testing.T) {
	d := newDisk()
	d.fillOrders(t)
	b, port := d.backUp(t), proc.FreePorts(t, 1)[0]
	b.Brokers = map[int32]string{2: ""}
	failing := d.on(faultfs.Wrap(d.fs, &faultfs.Nth{N: 1, Sticky: true,
		Match: func(_ faultfs.Op, name string) bool { return strings.Contains(name, kafka.MetadataTopic) }}))
	_, err := fromBackup(b)(failing, failing.options(t))
	same(t, "interrupted", true, errors.Is(err, faultfs.ErrInjected))
	props := d.copiedTo(b.To).clusterProperties(b, port)
	props["controller.quorum.voters"] = fmt.Sprint("1@127.0.0.1:", port)
	_, err = broker.Start(t.Context(), broker.Options{Properties: props, FS: d.clone().fs})
	if err == nil || !strings.Contains(err.Error(), "unfinished result of tidemark backup restore") {
		t.Fatalf("got error %v", err)
	}
}

func TestRestoredNodesMatch(t *testing.T) {
	d := newDisk()
	d.fillOrders(t)
	d.serve(t, startTidemark, func(c *client) {
		for i := range 4 {
			c.begin(fmt.Sprint(i)).produce("orders", 0, "open")
			c.commit(fmt.Sprint(i), "orders", 0, 99)
		}
	})
	b := d.backUp(t, withReplicas(2))
	b.Brokers[2], b.Controllers = "", []int32{1, 2}
	restore := func(id int32) (files map[string]string, cluster string) {
		node := d.clone()
		o := node.options(t)
		b.NodeID, o.Clock = id, func() time.Time { return time.Now().Add(time.Duration(id) * time.Hour) }
		o.Report = func(v any) {
			if n, ok := v.(RestoredNode); ok {
				cluster = n.ClusterID
			}
		}
		_, err := fromBackup(b)(node, o)
		check(t, err)
		files = node.copiedTo(b.To).sums(t)
		delete(files, b.To+"/meta.properties")
		return files, cluster
	}
	first, cluster := restore(1)
	second, other := restore(2)
	same(t, "files", first, second)
	same(t, "cluster id", cluster, other)
	b.Configs = map[string]string{"retention.ms": "-1"}
	_, other = restore(2)
	same(t, "other configs give the same cluster id", false, cluster == other)
	b.Configs, b.RestoreTimeMs = nil, new(time.Now().Add(25*time.Hour).UnixMilli())
	_, other = restore(2)
	same(t, "other commit times give the same cluster id", false, cluster == other)
}

func TestReplicaPlacer(t *testing.T) {
	racks := map[int32]string{1: "a", 2: "a", 3: "b", 4: "b", 5: "c", 6: "c"}
	place, load := replicaPlacer(racks), map[int32]int{}
	for range 60 {
		used := map[string]bool{}
		for _, id := range place(3) {
			used[racks[id]] = true
			load[id]++
		}
		same(t, "racks of a partition", 3, len(used))
	}
	same(t, "most replicas on a broker", 30, slices.Max(slices.Collect(maps.Values(load))))
}

func TestRestoredClusterStarts(t *testing.T) {
	source := newDisk()
	want := source.fillOrders(t)
	options := source.backUp(t, withReplicas(2))
	for name, controllers := range map[string][]int32{"static 3": {1, 2, 3}, "static 2": {1, 2}, "static 1": {3},
		"dynamic 3": {1, 2, 3}, "dynamic 1": {3}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, ports, key := options, proc.FreePorts(t, 4), "controller.quorum.voters"
			b.Brokers, b.Controllers = map[int32]string{1: "", 2: ""}, controllers
			var quorum []string
			for _, id := range controllers {
				address := fmt.Sprintf("%d@127.0.0.1:%d", id, ports[id])
				if strings.HasPrefix(name, "dynamic") {
					key, address = "controller.quorum.bootstrap.servers", address[2:]
					b.Voters = append(b.Voters, record.VoterInfo{Voter: record.Voter{ID: id},
						Endpoints: []record.Endpoint{{Name: "CONTROLLER", Host: "127.0.0.1", Port: uint16(ports[id])}}})
				}
				quorum = append(quorum, address)
			}
			nodes := make([]*broker.Broker, slices.Max(controllers))
			var starting errgroup.Group
			for i := range nodes {
				b.NodeID = int32(i + 1)
				d := source.clone().restored(t, b)
				props := d.clusterProperties(b, ports[b.NodeID])
				props[key] = strings.Join(quorum, ",")
				starting.Go(func() (err error) {
					nodes[i], err = broker.Start(t.Context(), broker.Options{Properties: props, FS: d.fs})
					return err
				})
			}
			check(t, starting.Wait())
			c := connect(t, nodes[0].Addresses()[0])
			same(t, "next offset", want["orders 0 end"], fmt.Sprint(c.produce("orders", 0, "next")))
			got := view{}
			eventually.NoError(t, func() error { return c.readGroups(got, "") })
			same(t, "committed offset", want["orders 0 billing"], got["orders 0 billing"])
			c.Close()
			for _, n := range nodes {
				check(t, n.Stop(context.Background()))
			}
		})
	}
}

// clusterProperties returns the settings of a restored node, except for its quorum.
func (d disk) clusterProperties(b BackupOptions, controllerPort int) map[string]string {
	var roles, listeners []string
	if _, ok := b.Brokers[b.NodeID]; ok {
		roles, listeners = []string{"broker"}, []string{"PLAINTEXT://127.0.0.1:0"}
	}
	if slices.Contains(b.Controllers, b.NodeID) {
		roles = append(roles, "controller")
		listeners = append(listeners, fmt.Sprint("CONTROLLER://127.0.0.1:", controllerPort))
	}
	props := d.properties()
	maps.Copy(props, map[string]string{"process.roles": strings.Join(roles, ","), "controlled.shutdown.enable": "false",
		"listeners": strings.Join(listeners, ","), "controller.listener.names": "CONTROLLER",
		"offsets.topic.num.partitions": "7"})
	return props
}
