package broker_test

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/observe/why"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/record"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
)

// watchedTiers is a broker whose topic "a" has a record for each of the last hours, in a segment of its own. Only the
// newest is local.
type watchedTiers struct {
	*broker.Broker
	t     *testing.T
	store *s3test.Server
	now   time.Time
	dir   string
}

const (
	watchedHours = 24
	// pollPause is simulated time. A scrape costs more CPU than several seconds of an idle broker.
	pollPause = 5 * time.Second
)

func watchedTierSettings(store *s3test.Server) map[string]string {
	props := store.Properties()
	maps.Copy(props, map[string]string{"offsets.topic.num.partitions": "1", "log.retention.check.interval.ms": "30000",
		"rlmm.config.remote.log.metadata.topic.num.partitions":     "1",
		"rlmm.config.remote.log.metadata.topic.replication.factor": "1",
		"rlmm.config.remote.log.metadata.topic.min.isr":            "1"})
	return props
}

func startWatchedTiers(t *testing.T, more map[string]string) *watchedTiers {
	w := &watchedTiers{t: t, store: brokertest.FakeS3(t), now: time.Now(), dir: t.TempDir()}
	props := watchedTierSettings(w.store)
	maps.Copy(props, more)
	w.Broker = brokertest.Start(t, w.dir, props)
	c := brokertest.Client(t, w.Broker)
	must.Value(kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, map[string]*string{"remote.storage.enable": new("true"),
		"segment.ms": new("60000"), "retention.ms": new("-1"), "local.retention.ms": new("1800000")}, "a"))
	for hours := watchedHours; hours >= 0; hours-- {
		w.produce(c, time.Duration(-hours)*time.Hour)
	}
	return w
}

func (w *watchedTiers) produce(c *kgo.Client, after time.Duration) {
	must.Value(0, c.ProduceSync(w.t.Context(), &kgo.Record{Topic: "a", Timestamp: w.now.Add(after),
		Key:   fmt.Appendf(nil, "k%d", -after/time.Hour),
		Value: fmt.Appendf(nil, "age %d h.", -after/time.Hour)}).FirstErr())
}

func (w *watchedTiers) awaitSample(series string, want float64) {
	w.t.Helper()
	eventually.NoError(w.t, func() error {
		if got, ok := brokertest.Scrape(w.t, w.Broker)[series]; !ok || got != want {
			time.Sleep(pollPause)
			return fmt.Errorf("%s is %v (present: %t), want %v", series, got, ok, want)
		}
		return nil
	})
}

func (w *watchedTiers) awaitRemote() {
	w.t.Helper()
	w.awaitSample("remote_segments", watchedHours)
	w.awaitSample(`partition_segments{topic="a",partition="0"}`, 1)
}

func (w *watchedTiers) get(path string) string {
	w.t.Helper()
	request := must.Value(http.NewRequestWithContext(w.t.Context(), http.MethodGet,
		"http://"+brokertest.AdminAddress(w.Broker)+path, nil))
	response := must.Value(brokertest.HTTPClient(w.t).Do(request))
	defer response.Body.Close()
	body := string(must.Value(io.ReadAll(response.Body)))
	if response.StatusCode != http.StatusOK {
		w.t.Fatalf("%s: %s\n%s", path, response.Status, body)
	}
	return body
}

func (w *watchedTiers) downloads() int64 {
	w.t.Helper()
	n, ok := brokertest.Scrape(w.t, w.Broker)[`store_requests_total{operation="get"}`]
	if !ok {
		w.t.Fatal("the metrics lack the number of downloads")
	}
	return int64(n)
}

// page returns the number of downloads that a page has caused. It must have all the parts, except those after a "!".
func (w *watchedTiers) page(query string, parts ...string) int64 {
	w.t.Helper()
	before := w.downloads()
	body := w.get("/?topic=a" + query)
	_, body, _ = strings.Cut(body, "<h1")
	for _, part := range parts {
		if text, absent := strings.CutPrefix(part, "!"); strings.Contains(body, text) == absent {
			w.t.Errorf("the page %q is wrong about %q", query, part)
		}
	}
	return w.downloads() - before
}

func (w *watchedTiers) ago(hours time.Duration) int64 {
	return w.now.Add(-hours * time.Hour).UnixMilli()
}

func (w *watchedTiers) why(query string) (r why.Report) {
	w.t.Helper()
	must.Value(0, json.Unmarshal([]byte(w.get("/why?for=1ms&"+query)), &r))
	return r
}

func (w *watchedTiers) awaitCause(cause, severity string, parts ...string) {
	w.t.Helper()
	eventually.NoError(w.t, func() error {
		r := w.why("all=true")
	next:
		for _, f := range r.Findings {
			text := f.Sentence + " " + f.Advice
			for _, part := range parts {
				if !strings.Contains(text, part) {
					continue next
				}
			}
			if f.Cause == cause && f.Severity == severity && len(r.Gaps) == 0 && !strings.Contains(text, "%!") {
				w.t.Log(text)
				return nil
			}
		}
		return fmt.Errorf("no %s %s with %q in %+v", severity, cause, parts, r)
	})
}

// consumeInVain lets a consumer ask for the first record of a topic until the test ends.
func (w *watchedTiers) consumeInVain(topic string) {
	brokertest.Client(w.t, w.Broker, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
}

func TestWebUIAsksTheStoreOnlyForDetails(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, nil)
		w.awaitRemote()
		brokertest.CommitOffset(t, brokertest.Client(t, w.Broker), "g", 2)
		if n := w.page("&show=chart", "25 offsets", "of it only remote", "only remote, in 24 segments",
			`class="block remote"`,
			"spread evenly", "lags by at least 22", "!deleted unread", "!card error"); n != 0 {
			t.Errorf("the whole picture took %d requests", n)
		}
		if n := w.page(fmt.Sprintf("&show=chart&from=%d&to=%d", w.ago(23), w.ago(1)), "spread evenly"); n != 0 {
			t.Errorf("a wide span took %d requests", n)
		}
		// The time range covers four segments. Each has a manifest and two indexes.
		if n := w.page(fmt.Sprintf("&show=chart&from=%d&to=%d", w.ago(12)+60_000, w.ago(9)+60_000), "!spread evenly",
			"!card error"); n == 0 || n > 3*5 {
			t.Errorf("a narrow span took %d requests", n)
		}
		// Nine of the newest records are remote. A segment has a manifest, up to three indexes and a chunk.
		if n := w.page("", "age 0 h.", "age 9 h.", "!age 10 h.", "!>incomplete<"); n > 9*5 {
			t.Errorf("the newest records took %d requests", n)
		}
		w.page(fmt.Sprintf("&at=%d", w.ago(20)), "It is in remote storage", "!lookup failed")
		w.page(fmt.Sprintf("&at=%d&show=records", w.ago(2)), "age 2 h.", "age 0 h.", "!age 3 h.", "!skipped")
		w.page("&exact=1", "Each record was read", "!card error")
	})
}

func TestWebUIShowsTheLocalPartWhileTheStoreFails(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, nil)
		w.awaitRemote()
		w.store.Set(s3test.Fault{Fail: true})
		w.page(fmt.Sprintf("&from=%d&to=%d", w.ago(3), w.ago(-1)), "drawn without their indexes", "Segment 24:",
			`class="block remote"`)
		w.page(fmt.Sprintf("&at=%d&show=records", w.ago(5)), "lookup failed", "remote records were skipped", "age 0 h.")
		w.page("", "age 0 h.", ">incomplete<")
	})
}

func TestWebUISearchesRemoteSegmentsByKey(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, map[string]string{"tidemark.key.index.topics": "a"})
		w.awaitRemote()
		w.store.Set(s3test.Fault{Fail: true})
		w.page("&key-equals=k20", "remote records were skipped", "!The search is complete")
		w.store.Set(s3test.Fault{})
		time.Sleep(time.Minute) // outlasts the backoff after failed downloads
		w.page("&key-equals=k20", "age 20 h.", "!age 2 h.", "The search is complete", "Indexes used: key index")
	})
}

// Object storage is too slow for one step to reach all partitions.
func TestWebUILeavesOutNothingOfASlowStore(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		const partitions = 4
		w := startWatchedTiers(t, nil)
		c := brokertest.Client(t, w.Broker, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		must.Value(kadm.NewClient(c).CreateTopic(t.Context(), partitions, 1, map[string]*string{"retention.ms": new("-1"),
			"remote.storage.enable": new("true"), "local.retention.ms": new("1")}, "b"))
		for id := range int32(partitions) {
			must.Value(0, c.ProduceSync(t.Context(), &kgo.Record{Topic: "b", Partition: id, Timestamp: w.now.Add(-time.Hour),
				Value: fmt.Append(nil, "value of ", id)}).FirstErr())
		}
		eventually.True(t, "only remote records are left", func() bool {
			var remote int64
			must.Value(kadm.NewClient(c).ListLocalLogStartOffsets(t.Context(), "b")).Each(func(o kadm.ListedOffset) {
				remote += o.Offset
			})
			return remote == partitions
		})
		w.store.Set(s3test.Fault{Ops: []bucket.Op{bucket.OpGet}, Delay: 1500 * time.Millisecond})
		var all string
		next := regexp.MustCompile(`href="(\?[^"#]*)#records">(More records|Continue)`)
		for link := []string{"", "?topic=b&show=records"}; link != nil; {
			page := w.get("/" + html.UnescapeString(link[1]))
			all, link = all+page, next.FindStringSubmatch(page)
		}
		if n := strings.Count(all, "<bdi>value of "); n != partitions || strings.Contains(all, "skipped") {
			t.Errorf("%d records are shown:\n%s", n, all)
		}
	})
}

func TestWhyAndMetricsKnowBothTiersWithoutTheStore(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, nil)
		w.awaitRemote()
		brokertest.CommitOffset(t, brokertest.Client(t, w.Broker), "g", 2)
		w.store.Set(s3test.Fault{Ops: []bucket.Op{bucket.OpGet}, Hang: true})
		r := w.why("topic=a")
		for _, f := range r.Findings {
			if f.Severity != why.Note || f.Cause == "offset-deleted" {
				t.Errorf("a sound topic has %+v", f)
			}
		}
		if len(r.Gaps) > 0 || len(r.States) != 1 || !strings.Contains(r.States[0].Sentence, "more in remote storage") {
			t.Errorf("got %+v", r.Summary)
		}
		checkLag(t, w.Broker, "g", 23, 22)
		brokertest.CheckSamples(t, w.Broker, brokertest.Samples{`store_requests_total{operation="put"}`: brokertest.Positive,
			"remote_copy_lag_bytes":              0,
			`store_bytes_total{operation="put"}`: brokertest.Positive, "remote_copied_bytes_total": brokertest.Positive,
			`topic_remote_segments{topic="a"}`: watchedHours, "remote_metadata_unreadable": 0})
		if n := w.store.Hits(); n > 0 {
			t.Errorf("%d requests went to the store", n)
		}

		var offsets kadm.Offsets
		offsets.AddOffset("a", 0, 5, -1)
		must.Value(kadm.NewClient(brokertest.Client(t, w.Broker)).DeleteRecords(t.Context(), offsets))
		w.awaitCause("offset-deleted", why.Error, "before offset 5")
	})
}

func TestUploadsAndTheirFailuresAreShown(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, nil)
		w.awaitRemote()
		w.store.Set(s3test.Fault{Hang: true})
		w.produce(brokertest.Client(t, w.Broker), 2*time.Minute)
		w.awaitSample("remote_uploads", 1)
		if _, ok := brokertest.Scrape(t, w.Broker)[`remote_upload_ratio{topic="a",partition="0"}`]; !ok {
			t.Error("the progress of the upload is not served")
		}
		w.page("", "Uploading segment 24 of a-0", "to be uploaded, in 1 segment")
		w.awaitCause("stuck-copy", why.Note, "upload of segment 24")

		w.store.Set(s3test.Fault{Fail: true})
		w.awaitCause("stuck-copy", why.Warning, "a-0", s3test.Bucket, "in 1 segment")
		w.page("", "a-0 cannot be uploaded")
		brokertest.CheckSamples(t, w.Broker, brokertest.Samples{"remote_failing_partitions": 1, "remote_copy_lag_segments": 1,
			"remote_failed_copies_total": brokertest.Positive, `store_errors_total{operation="put"}`: brokertest.Positive})

		w.store.Heal()
		w.awaitSample("remote_copy_lag_segments", 0)
		w.awaitSample("remote_failing_partitions", 0)
	})
}

func TestWhyNamesTheCopyQuota(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		const quota = "remote.log.manager.copy.max.bytes.per.second"
		w := startWatchedTiers(t, map[string]string{quota: "1"})
		w.awaitCause("stuck-copy", why.Note, "throttled uploads", "a-0", quota)
	})
}

func TestWhyFindsFailingReads(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, map[string]string{"remote.fetch.max.wait.ms": "60000"})
		w.awaitRemote()
		w.store.Set(s3test.Fault{Fail: true})
		w.consumeInVain("a")
		w.awaitCause("remote-read-fails", why.Error, "a-0", s3test.Bucket)
	})
}

func TestWhyAdvisesNoRetentionForTheMetadataTopic(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, nil)
		w.awaitRemote()
		if r := w.why("all=true&topic=" + tier.MetadataTopic); len(r.Findings) > 0 {
			t.Errorf("got %+v", r.Findings)
		}
	})
}

func TestWhyFindsAMetadataTopicThatExpires(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, map[string]string{"rlmm.config.remote.log.metadata.topic.retention.ms": "86400000"})
		w.awaitCause("remote-metadata-expires", why.Warning, "remote segments of a,")
		w.awaitSample("remote_metadata_outliving_topics", 1)
	})
}

func TestWhyFindsAMetadataTopicThatCannotBeCreated(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, map[string]string{"rlmm.config.remote.log.metadata.topic.replication.factor": "3"})
		w.awaitCause("remote-metadata-unreadable", why.Warning, "topic.replication.factor")
		w.awaitSample("remote_metadata_unreadable", 1)
	})
}

func TestWhyFindsLostRemoteMetadata(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, nil)
		w.awaitRemote()
		var all kadm.Offsets
		all.AddOffset(tier.MetadataTopic, 0, -1, -1)
		must.Value(0, must.Value(kadm.NewClient(brokertest.Client(t, w.Broker)).DeleteRecords(t.Context(), all)).Error())
		brokertest.Stop(t, w.Broker)
		w.Broker = brokertest.Start(t, w.dir, watchedTierSettings(w.store))
		w.awaitCause("remote-metadata-lost", why.Error, "Offsets 0 to 23 of a-0", "tidemark log repair --config")
		w.awaitSample("remote_metadata_lost_partitions", 1)
		w.page("", "Only the local part of a-0 is shown", "Segment 24:")
		w.page("&partition=0&offset=3&show=records", "remote records were skipped", "age 0 h.")
	})
}

func firstLogOfOrders(g tiertest.Golden) string {
	return must.Value(filepath.Glob(filepath.Join(g.Root, "kafka", "orders-*", "0", "00000000000000000000-*.log")))[0]
}

func TestWhyNamesAMissingObjectOfKafka(t *testing.T) {
	t.Parallel()
	g := tiertest.CopyGolden(t)
	must.Value(0, os.Remove(firstLogOfOrders(g)))
	w := &watchedTiers{t: t, Broker: brokertest.Start(t, g.Dir, g.Properties)}
	w.consumeInVain("orders")
	w.awaitCause("missing-object", why.Error, "orders-0", "00000000000000000000-")
}

func TestWhyNamesACorruptObject(t *testing.T) {
	t.Parallel()
	g := tiertest.CopyGolden(t)
	log := must.Value(os.ReadFile(firstLogOfOrders(g)))
	log[record.HeaderSize] ^= 1
	brokertest.WriteFile(t, firstLogOfOrders(g), string(log))
	w := &watchedTiers{t: t, Broker: brokertest.Start(t, g.Dir, g.Properties)}
	w.consumeInVain("orders")
	w.awaitCause("remote-read-fails", why.Error, "orders-0", "00000000000000000000-", "checksum")
}

func TestBrokerWithoutTiersServesNoneOfTheirMetrics(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		_, page := brokertest.Get(t, brokertest.StartWatched(t, t.TempDir(), nil), "/metrics")
		if strings.Contains(page, "tidemark_remote_") || strings.Contains(page, "tidemark_store_") {
			t.Error("metrics of tiered storage are served")
		}
	})
}

func TestDefaultOfCompactionCostsNoRemoteRecords(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		w := startWatchedTiers(t, nil)
		w.awaitRemote()
		admin := kadm.NewClient(brokertest.Client(t, w.Broker))
		for _, policy := range []string{"compact", "delete"} {
			change := []kadm.AlterConfig{{Name: "log.cleanup.policy", Value: &policy}}
			must.Value(0, must.Value(admin.AlterBrokerConfigs(t.Context(), change))[0].Err)
		}
		if start, _ := must.Value(admin.ListStartOffsets(t.Context(), "a")).Lookup("a", 0); start.Err != nil ||
			start.Offset != 0 {
			t.Errorf("the log starts at %+v", start)
		}
	})
}
