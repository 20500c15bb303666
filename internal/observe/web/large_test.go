package web

import (
	"encoding/binary"
	"flag"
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
	"tidemark/internal/storage/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

var indexEntries = flag.Int("entries", 1600, "index entries in each segment of BenchmarkTerabyte")

// sparseLog writes segments of 100 MB and one minute each. Their indexes are real, and their logs are holes.
func sparseLog(t testing.TB, segments, entries int) string {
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
	must.Succeed(t, os.WriteFile(name(segments, layout.Log), nil, 0o644))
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
	segments := 10_000
	if testing.Short() {
		segments = 500
	}
	var r reads
	s := r.site(t, sparseLog(t, segments, 16))
	visit(t, s, "topic=t&show=chart", 200, size(int64(segments)*100_000_000), `unverified" title`, `-block verified`)
	r.index.Store(0)
	visit(t, s, "topic=t&show=chart", 200)
	if r.log.Load() != 0 || r.index.Load() == 0 || r.index.Load() > 3*maxBars {
		t.Errorf("%d reads of logs; %d of indexes on the second visit", r.log.Load(), r.index.Load())
	}
}

func cpuMs(b *testing.B) float64 {
	var u syscall.Rusage
	must.Succeed(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e6
}

// BenchmarkTerabyte draws the chart and the panels of 1 TB in 10 000 segments.
func BenchmarkTerabyte(b *testing.B) {
	dir := sparseLog(b, 10_000, *indexEntries)
	for _, which := range []string{"first", "second"} {
		b.Run(which, func(b *testing.B) {
			var r reads
			s := r.site(b, dir)
			page, cpu := visit(b, s, "topic=t&show=chart", 200), 0.0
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
			b.ReportMetric(float64(r.log.Load()), "log-reads")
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
