package tiers

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/storage/tier/bucket"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/s3test"
)

func TestFailingStoreHarmsNoLocalClient(t *testing.T) {
	for name, fault := range map[string]s3test.Fault{"hangs": {Hang: true}, "throttles": {Fail: true},
		"loses answers": {LoseAnswer: true}} {
		t.Run(name, func(t *testing.T) {
			w := tiered(t)
			w.props["remote.fetch.max.wait.ms"] = "50"
			w.restart() // which empties the cache
			w.server.Set(fault)
			first := w.localBases()[0]
			w.write(20)
			eventually.True(t, "requests that fail", func() bool {
				got := w.FetchOne(t, topic, 0, 0, 1, 0)
				if err := kerr.ErrorForCode(got.ErrorCode); err != nil && !kerr.IsRetriable(err) || len(got.RecordBatches) > 0 {
					t.Fatalf("a remote fetch has %d bytes, and the error %v", len(got.RecordBatches), err)
				}
				return w.server.Hits() >= 2
			})
			local := &ledger.Partition{Topic: topic, Start: first, End: w.events.End}
			if got := ledger.Consume(t, w.Addr, []*ledger.Partition{local}, true); len(got[local.Name()]) != 66 {
				t.Errorf("%d local records", len(got[local.Name()]))
			}
			w.props["remote.fetch.max.wait.ms"] = "60000"
			w.restart()
			if got := w.localBases(); got[0] != first {
				t.Errorf("the local segments are %v, though nothing from %d on is copied", got, first)
			}
			w.server.Heal()
			w.awaitCopies()
			w.awaitStore()
			w.check()
		})
	}
}

func TestMissingObjectIsNamed(t *testing.T) {
	w := tiered(t)
	listed := must(w.store.List(t.Context(), bucket.Query{Prefix: topic + "-"}))
	lost := listed[slices.IndexFunc(listed, func(o bucket.Object) bool { return strings.HasSuffix(o.Key, ".log") })].Key
	if err := w.store.Delete(t.Context(), lost); err != nil {
		t.Fatal(err)
	}
	_, lookUp := w.ForTime(t, topic, 0, 0, 0)
	if fetch := w.FetchOne(t, topic, 0, 0, 1, 0).ErrorCode; fetch != kerr.KafkaStorageError.Code || lookUp != fetch {
		t.Errorf("a fetch has the error %d, and a look-up %d", fetch, lookUp)
	}
	w.awaitLine(lost)
	if got := w.FetchOne(t, topic, 0, 12, 1, 0); len(got.RecordBatches) == 0 {
		t.Errorf("the next segment: %v", kerr.ErrorForCode(got.ErrorCode))
	}
	w.write(1)
}

func TestWrongCredentialsAreNamedByTheirSetting(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.props["rsm.config.storage.aws.secret.access.key"] = s3test.SecretKey + "-with-a-typo"
	w.start()
	w.create()
	w.write(9)
	w.awaitLine("secret.access.key")
	if got := w.localBases(); len(got) != 3 {
		t.Errorf("local segments: %v", got)
	}
}
