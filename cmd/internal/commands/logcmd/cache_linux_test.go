package logcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sys/unix"

	"tidemark/internal/human"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/pagecache"
)

func (n *runningNode) eachIndex(visit func(*os.File)) {
	for _, name := range must.Value(filepath.Glob(n.dir + "/t-0/0*index")) {
		f := must.Value(os.Open(name))
		visit(f)
		must.Succeed(n, f.Close())
	}
}

func (n *runningNode) evictIndexes() {
	n.eachIndex(func(f *os.File) {
		must.Succeed(n, errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)))
	})
}

// cachedIndexPages includes the padding.
func (n *runningNode) cachedIndexPages() (count int) {
	n.eachIndex(func(f *os.File) { count += pagecache.Count(n.T, f.Fd(), int(must.Value(f.Stat()).Size())) })
	return count
}

func TestIndexPaddingIsNeitherCountedNorRead(t *testing.T) {
	n := startNode(t, pagecache.DiskDir(t), nil, "")
	must.Succeed(t, n.write(workload{11, 5000, 6000}))
	n.expect(n.log("cache"), " 80 B  100.0% resident", " 120 B  100.0% resident")
	n.expect(n.log("ls --json"), `"indexSizeBytes":200,`)
	n.expect(n.log("stats --json"), `"indexBytes":200,`)
	n.expect(n.page(), "<b>200 B</b>of indexes", "<b>100 %</b>in the page cache")

	// Commands that open the log as a broker does check both ends of each index, which has 2560 pages.
	const ends = 16
	for command, pages := range map[string]int{"cache": 0, "stats": 2, "verify": 2, "ls": ends, "find --time 0": ends,
		"cat": ends, "histogram": ends, "report -o -": ends} {
		n.evictIndexes()
		n.log(command)
		if got := n.cachedIndexPages(); got > pages {
			t.Errorf("%s loads %d index pages, want at most %d", command, got, pages)
		}
	}
	n.evictIndexes()
	n.expect(n.log("report -o -"), "<b>0 %</b>in the page cache", ">0 % resident")

	must.Succeed(t, n.write(oneRecord)) // makes the page read the indexes again
	n.evictIndexes()
	n.expect(n.page(), "<b>0 %</b>in the page cache")
}

func TestEachFixIsPrintedOnce(t *testing.T) {
	var out strings.Builder
	printAdvice(&out, []indexstats.Advice{{Problem: "a", Fix: "x"}, {Problem: "b", Fix: "y"}, {Problem: "c", Fix: "x"}})
	if want := "a\nc\n  x\nb\n  y\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func (n *runningNode) alter(configs string) {
	must.Succeed(n, must.Value(n.admin.AlterTopicConfigs(n.Context(), changes(configs), "t"))[0].Err)
}

// advice returns the only advice of a command that recommends configs, if there is any.
func (n *runningNode) advice(command string) (found indexstats.Advice) {
	var result struct{ Advice []indexstats.Advice }
	must.Succeed(n, json.Unmarshal([]byte(n.log(command+" --json")), &result))
	for _, a := range result.Advice {
		if a.Configs != "" && found.Configs != "" {
			n.Errorf("conflicting advice: %+v", result.Advice)
		} else if a.Configs != "" || found.Cause == "" && strings.HasSuffix(a.Fix, indexstats.AppendTimeAdvice) {
			found = a
		}
	}
	return found
}

const hourly = "segment.ms=3600000,"

// indexCost describes the segments that one workload has written.
type indexCost struct{ bytes, segments, scan int64 }

// measure writes a workload into new segments of a topic that rolls hourly.
func (n *runningNode) measure(w workload) (cost indexCost) {
	n.clock = n.clock.Add(2 * time.Hour)
	from := n.clock.UnixMilli()
	must.Succeed(n, n.write(w))
	for _, s := range n.stats().Segments {
		if s.LargestTimestamp > from {
			cost = indexCost{cost.bytes + 8*s.OffsetEntries + 12*s.TimeEntries, cost.segments + 1, max(cost.scan, s.ScanP99)}
		}
	}
	return cost
}

func TestIndexAdviceWorksOnARunningBroker(t *testing.T) {
	smaller := func(before, after indexCost) bool { return after.bytes < before.bytes/3 && after.scan < 21<<10 }
	fewer := func(before, after indexCost) bool { return before.segments > 3 && after.segments == 1 }
	shorter := func(before, after indexCost) bool { return before.scan > 400<<10 && after.scan < 20<<10 }
	large := workload{640, 16 << 10, 17 << 10}
	for name, c := range map[string]struct {
		properties    map[string]string
		configs, want string
		workload
		improved func(before, after indexCost) bool
	}{
		"dense":          {nil, "index.interval.bytes=0", "index.interval.bytes=4096", workload{3000, 300, 512}, smaller},
		"cold":           {nil, "", "index.interval.bytes=16384", workload{3000, 4100, 5000}, smaller},
		"sparse":         {nil, "index.interval.bytes=500000", "index.interval.bytes=4096", large, shorter},
		"small segments": {nil, "segment.bytes=1048576", "segment.bytes=1073741824", large, fewer},
		"full": {map[string]string{"log.index.size.max.bytes": "1200"}, "segment.bytes=16777216",
			"segment.index.bytes=10485760", large, fewer},
	} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, pagecache.DiskDir(t), c.properties, hourly+c.configs)
			before := n.measure(c.workload)
			n.evictIndexes()
			a := n.advice("cache")
			if a.Configs != c.want {
				t.Fatalf("got %+v, want %s", a, c.want)
			}
			for _, source := range []string{n.dir, "--admin=" + brokertest.AdminAddress(n.broker)} {
				out, _, _ := call(t, "why", "--about", "lookups", source)
				n.expect(out, a.Cause, "--add-config "+c.want)
				n.evictIndexes()
			}
			n.expect(n.page(), "Set "+c.want)
			if got := n.advice("stats"); a.Cause != indexstats.ColdCache && got != a {
				t.Errorf("stats recommends %+v, and cache %+v", got, a)
			}

			n.alter(a.Configs)
			after := n.measure(c.workload)
			if !c.improved(before, after) {
				t.Errorf("%+v before and %+v after %s", before, after, a.Configs)
			}
			if promise := regexp.MustCompile(`at most (.*) KiB\. L`).FindStringSubmatch(a.Fix); promise != nil {
				var kib float64
				must.Value(fmt.Sscan(promise[1], &kib))
				if float64(after.bytes) > (kib+0.05)*1024 {
					t.Errorf("the indexes take %s after: %s", human.FormatBytes(after.bytes), a.Fix)
				}
			}
			n.evictIndexes()
			if n.advice("cache").Configs != "" {
				t.Errorf("advice remains: %+v", n.advice("cache"))
			}
		})
	}
}

func TestBatchSizeAdviceWorks(t *testing.T) {
	n := startNode(t, t.TempDir(), nil, hourly)
	before := n.measure(workload{2000, 1000, 500_000})
	n.expect(n.log("stats"), "batch.size, for example to 65536")
	if after := n.measure(workload{2000, 1000, 65536}); after.scan > before.scan/5 {
		t.Errorf("%+v before and %+v after", before, after)
	}
}

func TestTimestampAdviceWorks(t *testing.T) {
	t.Run("future", func(t *testing.T) {
		n := startNode(t, t.TempDir(), nil, "message.timestamp.after.max.ms=999999999")
		n.clock = time.Now().Add(2 * time.Hour)
		must.Succeed(t, n.write(oneRecord))
		n.alter(n.advice("stats").Configs)
		if err := n.write(oneRecord); !errors.Is(err, kerr.InvalidTimestamp) || n.advice("stats").Configs != "" {
			t.Errorf("got %v and %+v", err, n.advice("stats"))
		}
	})
	t.Run("no timestamps", func(t *testing.T) {
		n := startNode(t, t.TempDir(), nil, "segment.index.bytes=12000")
		n.clock = time.UnixMilli(-2)
		must.Succeed(t, n.write(oneRecord))
		if a := n.advice("stats"); a.Cause != indexstats.NoTimestamps || a.Configs != "" {
			t.Fatalf("LogAppendTime must be only the last resort: %+v", a)
		}
		n.alter("message.timestamp.type=LogAppendTime")
		must.Succeed(t, n.write(oneRecord))
		if got := n.stats().Timestamps; got.None != 1 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestRebuildAdviceWorks(t *testing.T) {
	n := startNode(t, t.TempDir(), nil, hourly+"index.interval.bytes=500000")
	n.measure(workload{64, 16 << 10, 17 << 10})
	n.alter(n.advice("stats").Configs)
	n.measure(oneRecord)
	n.expect(n.log("stats"), "in segment 0 of t-0", "remove the segment's .index and .timeindex")
	brokertest.Stop(t, n.broker)
	must.Succeed(t, os.Remove(filepath.Join(n.dir, "t-0", layout.FileName(0, layout.OffsetIndex))))
	must.Succeed(t, os.Remove(filepath.Join(n.dir, "t-0", layout.FileName(0, layout.TimeIndex))))
	n.expect(n.log("stats"), "An index file is missing")
	n.log("repair --apply")
	if out := n.log("stats"); !strings.Contains(out, "fine: the scans are short") {
		t.Error(out)
	}
}
