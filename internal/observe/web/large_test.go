package web

import (
	"encoding/binary"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

var indexEntries = flag.Int("entries", 1600, "index entries in each segment of BenchmarkTerabyte")

// sparseLog writes segments of 100 MB and one minute each. Their indexes are real, and their logs are holes.
// Only the active segment has records, which are the given number of 1 KB each.
func sparseLog(t testing.TB, segments, entries, records int) string {
	const bytes, offsets, ms = 100_000_000, 1_000_000, 60_000
	dir, be := t.TempDir(), binary.BigEndian
	name := func(i int, suffix string) string {
		return filepath.Join(dir, layout.FileName(int64(i*offsets), suffix))
	}
	for i := range segments {
		var index, times []byte
		for e := 1; e <= entries; e++ {
			offset := uint32(e*offsets/entries - 1)
			index = be.AppendUint32(be.AppendUint32(index, offset), uint32(e*bytes/entries-100))
			times = be.AppendUint32(be.AppendUint64(times, uint64(began+(i-segments)*ms+e*ms/entries)), offset)
		}
		must.Succeed(t, os.WriteFile(name(i, layout.OffsetIndex), index, 0o644))
		must.Succeed(t, os.WriteFile(name(i, layout.TimeIndex), times, 0o644))
		must.Succeed(t, os.WriteFile(name(i, layout.Log), nil, 0o644))
		must.Succeed(t, os.Truncate(name(i, layout.Log), bytes))
	}
	var active []byte
	for i := range records {
		o := record.DefaultBuilderOptions()
		o.BaseOffset = int64(segments*offsets + i)
		b := record.NewBuilder(o)
		must.Succeed(t, b.Append(int64(began+1+i), nil, fmt.Appendf(nil, "#%06d%993s", i, ""), nil))
		active = append(active, b.Bytes()...)
	}
	must.Succeed(t, os.WriteFile(name(segments, layout.Log), active, 0o644))
	return dir
}

// reads counts the calls that reach the file system.
type reads struct{ log, index atomic.Int64 }

func (r *reads) Inject(op faultfs.Op, name string) error {
	if op == faultfs.ReadAt && strings.HasSuffix(name, layout.Log) {
		r.log.Add(1)
	} else if op == faultfs.ReadAt {
		r.index.Add(1)
	}
	return nil
}

func (r *reads) site(t testing.TB, dir string) *Site {
	log, err := commitlog.OpenReader(commitlog.Options{FS: faultfs.Wrap(vfs.OS(), r), Dir: dir, Topic: "t",
		Config: commitlog.DefaultConfig()})
	must.Succeed(t, err)
	t.Cleanup(func() { _ = log.Close() })
	return nodeOf(log).site()
}

func TestBarsReadNoLog(t *testing.T) {
	segments := trial.Count(10_000, 500)
	var r reads
	s := r.site(t, sparseLog(t, segments, 16, 0))
	visit(t, s, "topic=t&show=chart", 200, size(int64(segments)*100_000_000), `unverified" title`, `-block verified`)
	r.index.Store(0)
	visit(t, s, "topic=t&show=chart", 200)
	if r.log.Load() != 0 || r.index.Load() == 0 || r.index.Load() > 3*maxBars {
		t.Errorf("%d reads of logs; %d of indexes on the second visit", r.log.Load(), r.index.Load())
	}
}

// visitDefaultPage fails unless the page lists the newest records.
func visitDefaultPage(t testing.TB, s *Site) string {
	page := visit(t, s, "topic=t", 200, "-incomplete")
	if values := listedValues(page); len(values) != newestRecords {
		t.Errorf("the page lists %v", values)
	}
	return page
}

func TestLogReadsOfTheTopicPageDoNotGrowWithTheLog(t *testing.T) {
	count := func(segments int) int64 {
		var r reads
		visitDefaultPage(t, r.site(t, sparseLog(t, segments, 16, 100)))
		return r.log.Load()
	}
	if small, large := count(5), count(200); large > small {
		t.Errorf("%d reads with 5 segments, and %d with 200", small, large)
	}
}

func cpuMs(b *testing.B) float64 {
	var u syscall.Rusage
	must.Succeed(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e6
}

// BenchmarkTerabyte draws the default topic page, with its newest records, for 1 TB in 10 000 segments.
func BenchmarkTerabyte(b *testing.B) {
	dir := sparseLog(b, 10_000, *indexEntries, 100)
	for _, which := range []string{"first", "second"} {
		b.Run(which, func(b *testing.B) {
			var r reads
			s := r.site(b, dir)
			page, cpu := visitDefaultPage(b, s), 0.0
			r.log.Store(0)
			r.index.Store(0)
			for b.Loop() {
				if which == "first" {
					b.StopTimer()
					s = r.site(b, dir)
					b.StartTimer()
				}
				cpu -= cpuMs(b)
				s.ServePage(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/?topic=t", nil))
				cpu += cpuMs(b)
			}
			b.ReportMetric(cpu/float64(b.N), "cpu-ms/op")
			b.ReportMetric(float64(r.index.Load())/float64(b.N), "index-reads/op")
			b.ReportMetric(float64(r.log.Load())/float64(b.N), "log-reads/op")
			b.ReportMetric(float64(len(page)), "page-bytes")
		})
	}
}

// BenchmarkUnvisited shows the memory of a site before its first visit.
func BenchmarkUnvisited(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		NewSite(Options{Mux: noderpc.NewMux(1)})
	}
}
