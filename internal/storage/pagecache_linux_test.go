package storage_test

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier/upload"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/pagecache"
	"tidemark/vfs"
)

// segmentOnDisk returns the options of a closed log whose first segment has 10 MB.
func segmentOnDisk(t *testing.T) commitlog.Options {
	o := commitlog.Options{FS: vfs.OS(), Dir: pagecache.DiskDir(t), Topic: "t", Config: commitlog.DefaultConfig(),
		Clock: time.Now, DeferChecks: true, LastRun: recovery.LastRun{Clean: true}}
	log := must.Value(commitlog.Open(o))
	must.Succeed(t, log.AssignEpoch(0))
	for i := range int64(2500) {
		b := record.NewBuilder(record.DefaultBuilderOptions())
		must.Succeed(t, b.Append(1+i, []byte("key"), make([]byte, 4000), nil))
		must.Value(log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{}))
	}
	must.Succeed(t, log.Roll(), log.Close())
	return o
}

func TestJobsLeaveThePageCacheAsItWas(t *testing.T) {
	o := segmentOnDisk(t)
	file := must.Value(o.FS.Open(filepath.Join(o.Dir, layout.FileName(0, layout.Log))))
	defer file.Close()
	fd, _ := file.Fd()
	size := must.Value(file.Stat()).Size()
	must.Succeed(t, unix.Fadvise(int(fd), 0, 0, unix.FADV_RANDOM)) // no read-ahead for the test's own reads
	for name, job := range map[string]func(*commitlog.Log, *segment.Segment){
		"scrub": func(log *commitlog.Log, _ *segment.Segment) {
			var c scrub.Scrubber
			_, _, err := c.Step(log, 5<<20, scrub.Options{})
			if n := pagecache.Count(t, fd, 1<<20); n > 0 || err != nil {
				t.Errorf("%d pages are cached far behind the scrub: %v", n, err)
			}
			_, _, err = c.Step(log, size, scrub.Options{})
			must.Succeed(t, err)
		},
		"summary": func(log *commitlog.Log, s *segment.Segment) { scrub.CheckIndexes(log, s) },
		"key index": func(_ *commitlog.Log, s *segment.Segment) {
			must.Succeed(t, keyindexer.Write(t.Context(), s, s.KeyIndexFile(), nil))
		},
		"upload": func(log *commitlog.Log, _ *segment.Segment) {
			u := must.Value(new(upload.Preparer).Next(t.Context(), log, new(keyindexer.Indexer), 0, log.EndOffset()))
			defer u.Release()
			if cold := filecache.FindUncached(file, size); len(cold) > 0 {
				t.Errorf("the copy has to read %v from the disk again", cold)
			}
			must.Value(io.Copy(io.Discard, u.Log))
		},
	} {
		for _, own := range must.Value(filepath.Glob(filepath.Join(o.Dir, "tidemark.*"))) {
			must.Succeed(t, os.Remove(own))
		}
		log := must.Value(commitlog.Open(o))
		s := must.Value(log.Snapshot(logview.None)).Segments[0]
		if name == "summary" { // a request has asked for this job
			must.Value(s.LargestTimestamp())
		}
		pagecache.Drop(t, file, int(size))
		must.Value(file.ReadAt(make([]byte, 2<<20), 3<<20+12345))
		before := filecache.FindUncached(file, size)
		job(log, s)
		if after := filecache.FindUncached(file, size); len(before) != 2 || !slices.Equal(before, after) {
			t.Errorf("%s: the uncached ranges have changed from %v to %v", name, before, after)
		}
		if !s.CachedInfo().IndexesChecked && !s.HasKeyIndex(true) {
			t.Errorf("%s: the job has not read the segment", name)
		}
		must.Succeed(t, log.Close())
	}
}
