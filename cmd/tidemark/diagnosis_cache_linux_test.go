package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"tidemark/test/harness/must"
	"tidemark/test/harness/pagecache"
	"tidemark/tidemarktest"
)

func cachedPages(t *testing.T, pattern string) (pages int) {
	for _, name := range must.Value(filepath.Glob(pattern)) {
		f := must.Value(os.Open(name))
		if size := int(must.Value(f.Stat()).Size()); size > 0 {
			pages += pagecache.Count(t, f.Fd(), size)
		}
		must.Succeed(t, f.Close())
	}
	return pages
}

func TestDiagnosesLeaveThePageCacheAsItWas(t *testing.T) {
	dir := pagecache.DiskDir(t)
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir})
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ProducerBatchMaxBytes(8<<10),
		kgo.ProducerBatchCompression(kgo.NoCompression())))
	defer client.Close()
	for _, topic := range []string{"cold", "half"} {
		must.Succeed(t, b.CreateTopic(t.Context(), topic, 1, map[string]string{"segment.bytes": "6000000"}))
		records := make([]*kgo.Record, 1200)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Value: make([]byte, 6000)}
		}
		must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
	}
	must.Succeed(t, b.Close())
	cold, half := dir+"/cold-0/0*", dir+"/half-0/0*"
	for _, command := range []string{"why", "why --about lookups", "log stats", "log report -o -", "log cache",
		"log verify", "log ls"} {
		pagecache.Evict(t, cold)
		pagecache.Evict(t, half)
		f := must.Value(os.Open(dir + "/half-0/00000000000000000000.log"))
		must.Succeed(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM))
		must.Value(f.ReadAt(make([]byte, 2<<20), 1<<20))
		must.Succeed(t, f.Close())
		coldBefore, halfBefore := cachedPages(t, cold), cachedPages(t, half)
		if output, status := callJoined(t, append(strings.Fields(command), dir)...); status != 0 {
			t.Fatalf("%s: status %d:\n%s", command, status, output)
		}
		// The kernel may keep or reclaim a few pages on its own.
		const tolerance = 16
		coldAfter, halfAfter := cachedPages(t, cold), cachedPages(t, half)
		if coldAfter > coldBefore+tolerance || halfAfter > halfBefore+tolerance || halfAfter < halfBefore/2 {
			t.Errorf("%s: %d and %d pages were cached before, and %d and %d afterwards", command, coldBefore, halfBefore,
				coldAfter, halfAfter)
		}
	}
}
