package verify_test

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// TestIndexChecksAgree gives the same corrupt index files to Verify and to the broker's own check. The differences that
// it allows are listed in the package comment.
func TestIndexChecksAgree(t *testing.T) {
	both := make(map[string]int)
	for name, tree := range map[string]golden.Tree{"10-clean-intact": golden.Before, "03-out-of-order": golden.Dir0} {
		base, dir := offlinetest.Load(t, golden.Load(t, name), tree)
		if len(offlinetest.Verify(t, base, dir)) > 0 || brokerRebuilds(t, base, dir) {
			t.Fatalf("%s: a check rejects Kafka's own indexes", name)
		}
		want := brokerAnswers(t, base, dir)
		offlinetest.EachChange(t, base, dir, 14, 2, func(fsys vfs.FS, file, what string, _ []byte) {
			if !strings.HasSuffix(file, "index") {
				return
			}
			found, rebuilt := offlinetest.Verify(t, fsys, dir), brokerRebuilds(t, fsys, dir)
			switch {
			case rebuilt && len(found) > 0:
				both[filepath.Ext(file)]++
			case rebuilt:
				t.Errorf("%s, %s, %s: the broker rebuilds an index that Verify accepts", name, file, what)
			case slices.ContainsFunc(found, brokerMustNotice):
				t.Errorf("%s, %s, %s: the broker keeps an index that Verify rejects:\n%s", name, file, what,
					offlinetest.Texts(found))
			}
			if !rebuilt {
				if got := brokerAnswers(t, fsys, dir); got != want {
					t.Errorf("%s, %s, %s: the kept index changes an answer: %s", name, file, what,
						offlinetest.FirstDifference(got, want))
				}
			}
		})
	}
	t.Logf("rejected by both: %v", both)
	if len(both) != 3 {
		t.Error("not all three kinds of index were compared")
	}
}

// brokerRebuilds opens a directory as after a clean shutdown, uses every segment, and reports whether an index was
// rebuilt.
func brokerRebuilds(t *testing.T, fsys vfs.FS, dir string) bool {
	t.Helper()
	log, metrics := openAsBroker(t, fsys, dir)
	segments, err := log.Segments()
	must.Succeed(t, err)
	for _, s := range segments {
		slice, err := log.Read(max(s.BaseOffset, s.NextOffset-1), commitlog.ReadOptions{MaxBytes: 1, UpTo: log.EndOffset()})
		must.Succeed(t, err)
		slice.Release()
	}
	_, _, err = new(scrub.Scrubber).Step(log, 1<<40, scrub.Options{})
	must.Succeed(t, errors.Join(err, log.Abandon()))
	return metrics.Segment.IndexesRebuilt.Load()+metrics.Segment.TxnIndexesRebuilt.Load() > 0
}

// brokerMustNotice is false for the findings that the broker's cheaper check does not look for.
func brokerMustNotice(f verify.Finding) bool {
	return f.Kind != verify.IndexSparse &&
		(f.Kind != verify.IndexEntry || !strings.Contains(f.What, "no batch ends with")) &&
		(f.Kind != verify.TxnEntryWrong || !strings.Contains(f.What, "but the log has"))
}

// brokerAnswers appends enough to get new index entries, and then looks up every batch by offset and by time.
func brokerAnswers(t *testing.T, fsys vfs.FS, dir string) string {
	t.Helper()
	log, _ := openAsBroker(t, fsys, dir)
	var out strings.Builder
	for i := range int64(3) {
		b, o := new(record.Builder), record.DefaultBuilderOptions()
		o.BaseOffset, o.LeaderEpoch = log.EndOffset(), 100
		b.Reset(o)
		must.Succeed(t, b.Append(1_900_000_000_000+i, nil, make([]byte, 5000), nil))
		_, err := log.AppendAsFollower(b.Bytes())
		fmt.Fprintln(&out, "append", err)
	}
	for offset := log.StartOffset(); offset < log.EndOffset(); {
		slice, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: log.EndOffset()})
		must.Succeed(t, err)
		data, err := slice.Bytes()
		slice.Release()
		must.Succeed(t, err)
		h := offlinetest.Batches(data)[0].Header
		found, _, err := log.OffsetForTime(h.MaxTimestamp, log.EndOffset(), nil)
		fmt.Fprintln(&out, h.BaseOffset, found.Offset, err)
		offset = max(offset+1, h.NextOffset())
	}
	must.Succeed(t, log.Abandon())
	return out.String()
}

func openAsBroker(t *testing.T, fsys vfs.FS, dir string) (*commitlog.Log, *commitlog.Metrics) {
	t.Helper()
	cfg, metrics := commitlog.DefaultConfig(), new(commitlog.Metrics)
	cfg.SegmentIndexBytes = 4096  // avoids preallocating 10 MiB for each index
	cfg.SegmentMs = math.MaxInt64 // appends must go to the existing segment
	log, err := commitlog.Open(commitlog.Options{
		FS: vfs.Overlay(fsys), Dir: dir, Config: cfg, Metrics: metrics, Clock: time.Now,
		LastRun: recovery.LastRun{Clean: true},
	})
	must.Succeed(t, err)
	return log, metrics
}
