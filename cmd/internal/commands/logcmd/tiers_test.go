package logcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/remotestore"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
	"tidemark/test/harness/tiertest/ask"
	"tidemark/vfs"
)

// source is a way to name the golden records of tiered storage.
type source struct{ address, config string }

func (s source) call(t *testing.T, command string) (stdout, stderr string, status int) {
	t.Helper()
	return callLog(t, command+mayBePartial, "--config", s.config, s.address)
}

// objectsOf runs a command that must succeed, and parses its JSON.
func objectsOf[T any](t *testing.T, s source, command string) (all []T) {
	t.Helper()
	out, errs, status := s.call(t, command+" --json")
	if status != 0 || strings.Contains(errs, "warning:") {
		t.Fatalf("%s %s: status %d\n%s", command, s.address, status, errs)
	}
	for line := range strings.Lines(out) {
		var one T
		if err := json.Unmarshal([]byte(line), &one); err != nil {
			t.Fatal(err)
		}
		all = append(all, one)
	}
	return all
}

// onServer returns the address of the golden bucket on a server, with a config that has the key pairs too.
func onServer(t *testing.T, g tiertest.Golden, server *s3test.Server) source {
	t.Helper()
	var text strings.Builder
	for key, value := range g.Properties {
		if strings.Contains(key, "encryption") {
			fmt.Fprintf(&text, "%s=%s\n", key, value)
		}
	}
	for key, value := range server.Properties() {
		fmt.Fprintf(&text, "%s=%s\n", key, value)
	}
	s := source{"s3://" + s3test.Bucket + "/kafka", filepath.Join(t.TempDir(), "bucket.properties")}
	mustWrite(t, s.config, []byte(text.String()))
	return s
}

func onFake(t *testing.T, g tiertest.Golden) (source, *s3test.Server) {
	t.Helper()
	server := s3test.Fake(t)
	store, err := remotestore.Bucket(vfs.OS(), tier.Settings{S3: server.Settings()})
	if err == nil {
		err = fs.WalkDir(os.DirFS(g.Root), ".", func(key string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			data, err := os.ReadFile(filepath.Join(g.Root, key))
			if err == nil {
				_, err = store.Put(t.Context(), key, strings.NewReader(string(data)), int64(len(data)))
			}
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return onServer(t, g, server), server
}

type seenRecord struct {
	Offset, Timestamp int64
	LeaderEpoch       int32
	Key               string
}

// between returns those of Kafka's records that lie in [from, to).
func between(p ask.Partition, from, to int64, committed bool) (records []seenRecord) {
	for _, r := range p.Records {
		if from <= r.Offset && r.Offset < to && !(committed && r.Aborted) {
			records = append(records, seenRecord{r.Offset, r.Timestamp, r.LeaderEpoch, r.Key})
		}
	}
	return records
}

// checkResults compares cat and find with Kafka's responses, as far as the source has the records.
func checkResults(t *testing.T, s source, alone bool) {
	for _, p := range ask.Golden(t) {
		only := fmt.Sprintf(" --topic %s --partition %d", p.Topic, p.Partition)
		listed := objectsOf[struct{ StartOffset, EndOffset, RemoteSegmentCount int64 }](t, s, "ls"+only)[0]
		first, last := p.Records[0].Offset, p.Records[len(p.Records)-1].Offset
		if listed.RemoteSegmentCount == 0 || listed.StartOffset > first || alone == (listed.EndOffset > last) ||
			!alone && listed.StartOffset != first {
			t.Errorf("ls%s: %+v; Kafka has %d to %d", only, listed, first, last)
		}
		got := objectsOf[seenRecord](t, s, fmt.Sprint(catAll, " --from ", first, only))
		if want := between(p, first, listed.EndOffset, false); !slices.Equal(got, want) {
			t.Errorf("cat%s:\n got %v\nwant %v", only, got, want)
		}
		got = objectsOf[seenRecord](t, s, fmt.Sprint("cat --isolation read_committed --from ", first, only))
		want := between(p, first, listed.EndOffset, true)
		if alone && len(got) > len(want)/2 && len(got) < len(want) {
			want = want[:len(got)] // a transaction is open
		}
		if !slices.Equal(got, want) {
			t.Errorf("cat --isolation read_committed%s:\n got %v\nwant %v", only, got, want)
		}
		if listed.StartOffset == first {
			checkLookups(t, s, only, p, listed.EndOffset)
		}
	}
}

func checkLookups(t *testing.T, s source, only string, p ask.Partition, end int64) {
	byTime := slices.DeleteFunc(slices.Clone(p.Offsets), func(o ask.Offset) bool {
		return o.Query < 1e12 || o.Committed || o.Query > time.Now().UnixMilli()
	})
	for i := 0; i < len(byTime); i += 1 + len(byTime)/12 {
		want := byTime[i]
		out, errs, _ := s.call(t, fmt.Sprint("find --json --time ", want.Query, only))
		got := struct{ Record seenRecord }{seenRecord{Offset: -1, Timestamp: -1}}
		if want.Offset >= end {
			want.Offset, want.Timestamp = -1, -1
		}
		if err := json.Unmarshal([]byte(out), &got); err != nil || got.Record.Offset != want.Offset ||
			got.Record.Timestamp != want.Timestamp {
			t.Errorf("find%s: got %s%s, Kafka %+v", only, out, errs, want)
		}
	}
}

func TestBothTiersMatchKafka(t *testing.T) {
	g := tiertest.CopyGolden(t)
	fake, server := onFake(t, g)
	server.Set(s3test.Fault{Ops: []bucket.Op{bucket.OpPut, bucket.OpDelete}, Fail: true})
	t.Run("S3", func(t *testing.T) { checkResults(t, fake, true) })
	t.Run("folder", func(t *testing.T) { checkResults(t, source{g.Root, g.Config}, true) })
	t.Run("directory", func(t *testing.T) { checkResults(t, source{g.Dir, g.Config}, false) })
	t.Run("directory without the metadata topic", func(t *testing.T) {
		folders, _ := filepath.Glob(filepath.Join(g.Dir, tier.MetadataTopic+"-*"))
		for _, partitionDir := range folders {
			if err := os.RemoveAll(partitionDir); err != nil {
				t.Fatal(err)
			}
		}
		checkResults(t, source{g.Dir, g.Config}, false)
	})
	if server.Hits() > 0 {
		t.Error("a command has tried to change the bucket")
	}
}

func TestRemoteLogMetadataAvoidsListing(t *testing.T) {
	g := tiertest.CopyGolden(t)
	found := objectsOf[struct{ Explain inspect.Explanation }](t, source{g.Dir, g.Config},
		"find --explain --time 1700000003000 --topic click-events --partition 0")[0].Explain
	if found.Store == nil || found.Store.ListingRequests != 0 || found.Store.Requests == 0 || !found.Segments[0].Remote {
		t.Errorf("got %+v, %+v", found, found.Store)
	}
}

// However many segments are uploaded, read_committed returns only records that Kafka eventually returned.
func TestCommittedStopsBeforeAnOpenTransaction(t *testing.T) {
	g := tiertest.CopyGolden(t)
	store, stopped := g.Open(t), 0
	p := ask.Golden(t)[slices.IndexFunc(ask.Golden(t), func(p ask.Partition) bool { return p.Topic == "orders" })]
	for _, last := range slices.Backward(tiertest.Segments(t, store)) {
		if last.Partition.Topic != p.Topic {
			continue
		}
		s := source{filepath.Join(g.Root, "kafka", "orders-0"), g.Config}
		got := objectsOf[seenRecord](t, s, "cat --isolation read_committed")
		totals := objectsOf[struct{ LastStableOffset int64 }](t, s, "txns")
		stable := totals[len(totals)-1].LastStableOffset
		if want := between(p, 0, stable, true); !slices.Equal(got, want) {
			t.Errorf("up to offset %d:\n got %v\nwant %v", last.EndOffset, got, want)
		}
		if stable <= last.EndOffset {
			stopped++
		}
		if err := store.Delete(t.Context(), last); err != nil {
			t.Fatal(err)
		}
	}
	if stopped == 0 {
		t.Error("no transaction was open at the end of a segment")
	}
}

func TestCommandsOnABucket(t *testing.T) {
	g := tiertest.CopyGolden(t)
	s, _ := onFake(t, g)
	out := t.TempDir()
	for command, want := range map[string]string{
		"ls --segments":                       "00000000000000000000 (remote)",
		"ls --scan --json":                    `"dir":"s3://shelf/kafka/orders-0"`,
		"find --time 1700000003000 --explain": "requests and",
		"find --offset 60 --explain":          "remote  searched",
		"find --time max":                     "orders-0  offset",
		"top":                                 "click-events",
		"stats":                               "orders-0",
		"histogram --topic orders":            "s3://shelf/kafka/orders-0: offsets per",
		"histogram --exact --topic orders":    "records per",
		"report -o -":                         "s3://shelf/kafka/orders-0",
		"export --format parquet -o " + out:   "orders-0.parquet",
		"export -o " + out:                    "orders-0: offsets 0 to",
	} {
		stdout, stderr, status := s.call(t, command)
		if status != 0 || !strings.Contains(stdout, want) || strings.Contains(stderr, "warning:") ||
			strings.Count(stderr, "a bucket lacks the newest records") != 1 || strings.Contains(stdout, "s3:/shelf") ||
			strings.Contains(stdout, "find-hanging") {
			t.Errorf("%s: status %d, want %q in\n%.2000s%s", command, status, want, stdout, stderr)
		}
	}
	if stdout, stderr, status := s.call(t, "diff "+out); status != 0 || strings.Count(stdout, "\n") != 3 {
		t.Errorf("the export differs: status %d\n%s%s", status, stdout, stderr)
	}
	for _, command := range []string{
		"cache", "groups", "summarize", "index", "cut --offset 1", "undelete", "adopt --node-id 2",
	} {
		if _, stderr, status := callLog(t, command, "--config", s.config, s.address); status != 2 ||
			!strings.Contains(stderr, "is a bucket") {
			t.Errorf("%s: status %d\n%s", command, status, stderr)
		}
	}
	if _, stderr, _ := s.call(t, "ls --topic order"); !strings.Contains(stderr, "did you mean --topic orders?") {
		t.Errorf("a wrong topic gives %s", stderr)
	}
}

func TestOtherPartitionsCostNothing(t *testing.T) {
	s, server := onFake(t, tiertest.CopyGolden(t))
	server.Set(s3test.Fault{Key: "click-events"})
	before := server.Requests.Load()
	found := objectsOf[struct{ Explain inspect.Explanation }](t, s, "find --offset 3 --explain --topic orders")
	cost := found[0].Explain.Store
	if sent := server.Requests.Load() - before; server.Hits() > 0 || cost.Requests+cost.ListingRequests != sent {
		t.Errorf("%d requests, %d of them for another topic; explained as %+v", sent, server.Hits(), cost)
	}
}

func TestVariablesNameTheServer(t *testing.T) {
	s, server := onFake(t, tiertest.CopyGolden(t))
	for name, value := range map[string]string{"AWS_ENDPOINT_URL_S3": server.URL, "AWS_ENDPOINT_URL": server.URL,
		"AWS_REGION": s3test.Region, "AWS_ACCESS_KEY_ID": s3test.AccessKey, "AWS_SECRET_ACCESS_KEY": s3test.SecretKey,
		"AWS_EC2_METADATA_DISABLED": "true"} {
		t.Setenv(name, value)
	}
	// Without the key pairs, the epochs of the last segment cannot be read.
	if _, stderr, status := callLog(t, "ls", s.address); status != 2 || !strings.Contains(stderr, "encryption.key.pairs") {
		t.Errorf("status %d\n%s", status, stderr)
	}
}

func TestDirectoryWithoutConfigPointsToTheStore(t *testing.T) {
	g := tiertest.CopyGolden(t)
	stdout, stderr, status := callLog(t, "ls", g.Dir)
	if status != 1 || strings.Contains(stdout, " remote)") ||
		!strings.Contains(stderr, "click-events-0, click-events-1, orders-0 are in remote storage") {
		t.Errorf("status %d\n%s%s", status, stdout, stderr)
	}
}

func TestLostObjectIsNotCorruption(t *testing.T) {
	g := tiertest.CopyGolden(t)
	store := g.Open(t)
	lost := tiertest.Segments(t, store)[1]
	keys := store.Keys(lost)
	if err := os.Remove(filepath.Join(g.Root, keys.Log)); err != nil {
		t.Fatal(err)
	}
	for _, s := range []source{{g.Root, g.Config}, {g.Dir, g.Config}} {
		for _, command := range []string{"cat", "cat --isolation read_committed", "ls --scan", "top", "stats", "txns",
			"histogram --exact", "report -o " + filepath.Join(t.TempDir(), "r.html"), "export -o " + t.TempDir(),
			fmt.Sprint("find --offset ", lost.StartOffset), fmt.Sprint("find --time ", lost.MaxTimestamp), "diff " + g.Dir,
		} {
			stdout, stderr, status := s.call(t, command+" --partition 0 --topic "+lost.Partition.Topic)
			if status != 2 || !strings.Contains(stderr, keys.Log) || strings.Contains(stdout+stderr, "damage") ||
				strings.Contains(stdout+stderr, "corruption") || strings.Contains(stdout+stderr, "is corrupt") ||
				strings.Contains(stdout, "none  (") {
				t.Errorf("%s %s: status %d\n%.500s%s", command, s.address, status, stdout, stderr)
			}
		}
	}
	if err := os.Remove(filepath.Join(g.Root, keys.Manifest)); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("no segment has the offsets %d to %d", lost.StartOffset, lost.EndOffset)
	if _, stderr, _ := (source{g.Root, g.Config}).call(t, "ls"); !strings.Contains(stderr, want) {
		t.Errorf("a gap gives %s", stderr)
	}
}

func TestCatalogSuppliesConfigsAndTheLogStart(t *testing.T) {
	g := tiertest.CopyGolden(t)
	store := g.Open(t)
	p, err := catalog.Load(t.Context(), store, tiertest.PartitionOf(t, vfs.OS(), filepath.Join(g.Dir, "orders-0")))
	if err == nil {
		err = catalog.Write(t.Context(), store, catalog.Catalog{Partition: p.ID, LeaderEpoch: p.LeaderEpoch, StartOffset: 2,
			Epochs: p.Epochs, Segments: p.Segments, Configs: map[string]string{"retention.ms": "123456"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	s := source{g.Root, g.Config}
	if got := objectsOf[seenRecord](t, s, catAll+" --limit 1 --topic orders"); got[0].Offset != 2 {
		t.Errorf("the first record is %+v", got)
	}
	if out, _, _ := s.call(t, "stats --json --topic orders"); !strings.Contains(out, `"retentionMs":123456`) {
		t.Errorf("stats: %s", out)
	}
}

func TestHangingStoreIsCancelled(t *testing.T) {
	s, server := onFake(t, tiertest.CopyGolden(t))
	for _, key := range []string{".rsm-manifest", ".log"} {
		server.Set(s3test.Fault{Key: key, Hang: true})
		ctx, cancel := context.WithCancel(t.Context())
		var errs strings.Builder
		c := Command(&cli.Env{Stdout: new(strings.Builder), Stderr: &errs, Now: time.Now})
		c.SilenceUsage, c.SilenceErrors = true, true
		c.SetArgs([]string{"cat", "--config", s.config, s.address + "/orders"})
		done := make(chan error)
		go func() { done <- c.ExecuteContext(ctx) }()
		eventually.True(t, "a request hangs", func() bool { return server.Hits() > 0 })
		cancel()
		if err := <-done; err == nil || !strings.Contains(errs.String(), context.Canceled.Error()) {
			t.Errorf("%s hangs: %v, %s", key, err, errs.String())
		}
	}
}
