package logcmd

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/offline/rescue"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/tiertest"
	"tidemark/test/harness/tiertest/ask"
	"tidemark/tidemarktest"
)

// tieredNode is a copy of a Kafka node with tiered storage, and of its bucket.
type tieredNode struct {
	*testing.T
	tiertest.Golden
	fresh string // a directory that does not exist yet
}

func newTieredNode(t *testing.T) tieredNode {
	return tieredNode{t, tiertest.CopyGolden(t), t.TempDir() + "/node"}
}

func (s tieredNode) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// expect runs a command with --config, in which BUCKET, DATA and NEW stand for the paths.
func (s tieredNode) expect(command string, status int, texts ...string) string {
	s.Helper()
	paths := strings.NewReplacer("BUCKET", s.Root, "DATA", s.Dir, "NEW", s.fresh)
	out, errs, got := callLog(s.T, paths.Replace(command), "--config", s.Config)
	if got != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out+errs, text) }) {
		s.Fatalf("%s: status %d, want %d and %q in:\n%s%s", command, got, status, texts, out, errs)
	}
	return out
}

func (s tieredNode) objects(pattern string) []string {
	names, _ := filepath.Glob(s.Root + "/kafka/" + pattern)
	return names
}

func (s tieredNode) dial(addr string, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequestTimeoutOverhead(proc.Timeout))...)
	s.must(err)
	s.Cleanup(c.Close)
	return c
}

func (s tieredNode) serve(dir string) *tidemarktest.Broker {
	settings := maps.Clone(s.Properties)
	settings["node.id"], settings["remote.log.manager.task.interval.ms"] = "1", "100"
	return tidemarktest.Start(s, tidemarktest.Options{Dir: dir, Config: settings})
}

// restore returns the end offsets by partition.
func (s tieredNode) restore(flags string) map[tier.PartitionID]int64 {
	ends := map[tier.PartitionID]int64{}
	for line := range strings.Lines(s.expect("restore --apply --json --old-cluster-is-gone BUCKET NEW "+flags, 0)) {
		var topic rescue.RestoredTopic
		if strings.Contains(line, `"restoredTopic"`) {
			s.must(json.Unmarshal([]byte(line), &topic))
		}
		for _, p := range topic.Partitions {
			ends[tier.PartitionID{Topic: topic.Topic, Partition: p.Partition}] = p.EndOffset
		}
	}
	return ends
}

// servesAndExtends checks that a broker has Kafka's committed records up to the end offsets, and uploads new ones.
func (s tieredNode) servesAndExtends(addr string, ends map[tier.PartitionID]int64) {
	for _, p := range ask.Golden(s) {
		c := s.dial(addr, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumePartitions(
			map[string]map[int32]kgo.Offset{p.Topic: {p.Partition: kgo.NewOffset().AtStart()}}))
		b, end := ask.Broker{T: s, Client: c, Topic: p.Topic, Partition: p.Partition},
			ends[tier.PartitionID{Topic: p.Topic, Partition: p.Partition}]
		b.Offset(-1, false)
		added := &kgo.Record{Topic: p.Topic, Partition: p.Partition, Key: []byte("new")}
		s.must(c.ProduceSync(s.Context(), added).FirstErr())
		var want, got []ask.Record
		for _, r := range p.Records {
			if r.Offset < end && !r.Aborted {
				want = append(want, r)
			}
		}
		var last *kgo.Record
		for last == nil || last.Offset < added.Offset {
			c.PollFetches(s.Context()).EachRecord(func(r *kgo.Record) {
				last = r
				if p.Records[0].Offset <= r.Offset && r.Offset < added.Offset { // DeleteRecords is undone
					got = append(got, ask.Record{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(),
						LeaderEpoch: r.LeaderEpoch, Key: string(r.Key)})
				}
			})
		}
		if diff := cmp.Diff(want, got); diff != "" || len(want) == 0 || last.LeaderEpoch < 1000 || last.ProducerID < 1e6 {
			s.Fatalf("%s-%d: the new record is %+v; the old ones (-want +got):\n%s", p.Topic, p.Partition, last, diff)
		}
		eventually.NoError(s, func() error {
			_, err := kadm.NewClient(c).AlterTopicConfigs(s.Context(),
				[]kadm.AlterConfig{{Name: "segment.ms", Value: new("1")}}, p.Topic)
			err = errors.Join(err, c.ProduceSync(s.Context(), &kgo.Record{Topic: p.Topic, Partition: p.Partition}).FirstErr())
			if b.Offset(-5, false).Offset < added.Offset {
				return errors.Join(err, errors.New("the new record is not copied"))
			}
			return nil
		})
	}
}

func TestRestoredNodeServesAndExtends(t *testing.T) {
	s := newTieredNode(t)
	before := s.objects("*/*/*")
	s.expect("restore BUCKET NEW", 1, "offsets will be used again", "is aborted", `retention.ms="-1"`, "would: ")
	s.expect("restore --apply BUCKET NEW", 2, "--old-cluster-is-gone")
	s.expect("restore --apply --old-cluster-is-gone BUCKET DATA", 2, "is not empty")
	s.expect("restore --apply --old-cluster-is-gone BUCKET BUCKET/node", 2, "overlap")
	s.expect("restore --set retention.ms=1000 BUCKET NEW", 1, "left: with --set retention.ms=1000")
	s.expect("restore --topic none BUCKET NEW", 2, "no topic in the bucket matches")
	if _, err := os.Stat(s.fresh); err == nil {
		t.Fatal("a refused restore has made the directory")
	}
	ends := s.restore("")
	s.expect("verify --deep NEW", 0, "OK: ")
	b := s.serve(s.fresh)
	s.servesAndExtends(b.Addr(), ends)
	s.expect("verify --fail-on warning --bootstrap-server "+b.Addr(), 0, "OK: ")
	s.must(b.Close())
	after := s.objects("*/*/*")
	if slices.ContainsFunc(before, func(o string) bool { return !slices.Contains(after, o) }) {
		t.Errorf("of the objects %q, only %q are left", before, after)
	}
}

func TestRestoreTrustsOnlyACurrentCatalog(t *testing.T) {
	s := newTieredNode(t)
	store := s.Open(t)
	topics, err := catalog.Topics(t.Context(), store.Bucket(), store.Prefix())
	s.must(err)
	ids, err := catalog.Partitions(t.Context(), store, topics)
	s.must(err)
	p, err := catalog.Load(t.Context(), store, ids[0])
	s.must(err)
	c := catalog.Catalog{Partition: p.ID, WrittenMs: p.WrittenMs(), Epochs: p.Epochs[:1], Partitions: 5,
		Configs: map[string]string{"retention.ms": "777000000000", "segment.bytes": "2000000", "min.insync.replicas": "2"}}
	s.must(catalog.Write(t.Context(), store, c))
	s.expect("restore --topic click-events BUCKET NEW", 1, "5 partitions", `segment.bytes="2000000"`, "Kafka has led it")
	c.LeaderEpoch, c.Epochs, c.StartOffset = p.LeaderEpoch, p.Epochs, p.Pieces[2].Segment.StartOffset
	c.WrittenMs += time.Hour.Milliseconds()
	s.must(catalog.Write(t.Context(), store, c))
	if out := s.expect("restore --topic click-events BUCKET NEW", 1, `retention.ms="777000000000"`,
		"will ignore 2 segments", "click-events-4: no records"); strings.Contains(out, `min.insync.replicas="`) {
		t.Errorf("a single node got min.insync.replicas:\n%s", out)
	}
	s.expect("restore --apply --old-cluster-is-gone --keep-deleted --topic click-events BUCKET NEW", 0,
		"click-events-0: from offset 0,", "tidemark serve --config")
	s.expect("verify --topic click-events NEW", 0, "OK: ")
}

func TestVerifyOfABucket(t *testing.T) {
	s := newTieredNode(t)
	s.expect("verify BUCKET", 0, "OK: ", "3 partitions without remote log metadata")
	s.expect("verify --deep --json --fail-on error DATA", 0, `"compared":3,"deep":true`)
	s.expect("verify BUCKET/kafka/orders", 0, "of 1 partition checked")
	s.expect("verify --topic none BUCKET", 2, "no partition")
	logs := s.objects("click-events-*/0/*.log")
	for _, name := range []string{logs[0], logs[len(logs)-1]} { // plain and encrypted
		data, err := os.ReadFile(name)
		s.must(err)
		data[100]++
		mustWrite(t, name, data)
	}
	s.expect("verify BUCKET", 0, "OK: ")
	s.expect("verify --deep BUCKET", 1, "error wrong-checksum", "error object-damaged", "FAILED: ")
	s.must(os.Remove(logs[1]))
	s.expect("verify DATA", 1, "error object-missing", filepath.Base(logs[1]))
	s.expect("restore BUCKET NEW", 1, "left: ", filepath.Base(logs[1]))
}

func (s tieredNode) loseMetadata() {
	folders, _ := filepath.Glob(s.Dir + "/" + tier.MetadataTopic + "-*")
	for _, partitionDir := range folders {
		s.must(os.RemoveAll(partitionDir))
	}
}

func (s tieredNode) servesAsKafkaDid(addr string) {
	for _, p := range ask.Golden(s) {
		p.Offsets = nil
		if diff := cmp.Diff(p, ask.Again(s, s.dial(addr), p), ask.AbortedInAnyOrder); diff != "" {
			s.Errorf("(-Kafka +now):\n%s", diff)
		}
	}
}

func TestRepairOfLostMetadataOnAStoppedNode(t *testing.T) {
	s := newTieredNode(t)
	s.loseMetadata()
	before := s.objects("*/*/*")
	s.expect("verify DATA", 1, "error metadata-lost")
	s.expect("repair --min-age 0 DATA", 1, "would: __remote_log_metadata: write the remote log metadata of")
	s.expect("repair --apply --min-age 0 DATA", 0)
	s.expect("verify --fail-on warning DATA", 0, "OK: ")
	if !slices.Equal(before, s.objects("*/*/*")) {
		t.Error("the repair has removed objects")
	}
	b := s.serve(s.Dir)
	s.servesAsKafkaDid(b.Addr())
	s.expect("repair --apply DATA", 2, "stop the broker first")
}

func TestRepairOfADeletedMetadataTopic(t *testing.T) {
	for _, running := range []bool{false, true} {
		s := newTieredNode(t)
		b := s.serve(s.Dir)
		eventually.NoError(t, func() error {
			_, err := kadm.NewClient(s.dial(b.Addr())).DeleteTopic(t.Context(), tier.MetadataTopic)
			return err
		})
		s.must(b.Close())
		if !running {
			s.expect("repair --apply DATA", 0, "write the remote log metadata of")
		}
		b = s.serve(s.Dir)
		if running {
			eventually.True(t, "the new metadata topic", func() bool {
				topics, _ := kadm.NewClient(s.dial(b.Addr())).ListTopics(t.Context())
				return topics.Has(tier.MetadataTopic)
			})
			// Meanwhile the broker uploads its local segments again, and a later repair removes the first uploads.
			var done string
			eventually.NoError(t, func() error {
				out, errs, status := callLog(t, "repair --apply --min-age 0 --bootstrap-server "+b.Addr(), "--config", s.Config)
				done += out
				if status != 0 {
					return errors.New(out + errs)
				}
				return nil
			})
			if !strings.Contains(done, "write the remote log metadata of") {
				t.Errorf("the repairs have said:\n%s", done)
			}
		}
		s.servesAsKafkaDid(b.Addr())
	}
}

func TestRepairOfUnfinishedUploads(t *testing.T) {
	s := newTieredNode(t)
	stem := strings.TrimSuffix(s.objects("orders-*/0/*.log")[1], ".log")
	stem = stem[:len(stem)-22] + "AAAAAAAAAAAAAAAAAAAABA"
	mustWrite(t, stem+".log", []byte("half"))
	s.expect("repair --apply --min-age 0 BUCKET", 0, "note upload-unfinished")
	s.expect("repair --apply DATA", 0, "--min-age")
	s.expect("repair --apply --min-age 0 DATA", 0, "remove 1 object")
	s.expect("verify BUCKET", 0, "OK: ")
	s.expect("repair --apply DATA --forget="+filepath.Base(s.objects("orders-*")[0])[len("orders-"):], 2, "existing topic")
}
