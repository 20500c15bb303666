package logcmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/format/layout"
	"tidemark/tidemarktest"
)

// gapBatches is small enough that the one lookup that scans all the batches is the 99th percentile.
const gapBatches = 90

// writeIndexGap has a broker write batches of 8 KiB, the first with a later timestamp than the others, and stops it. A
// lookup of the returned time finds a record at the end of the log.
func writeIndexGap(t *testing.T, ahead time.Duration, deleted bool) (dir string, ms int64) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir = t.TempDir()
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir})
	check(b.CreateTopic(t.Context(), "t", 1, nil))
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0))
	check(err)
	defer c.Close()
	now := time.Now()
	for i := range gapBatches {
		at := now.Add(time.Duration(i-gapBatches)*time.Millisecond - ahead)
		if i == 0 {
			at = now.Add(-time.Second)
		} else if i == gapBatches-1 && !deleted {
			at = now
		}
		check(c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: at, Value: make([]byte, 8<<10)}).FirstErr())
		ms = at.UnixMilli() - 1
	}
	if deleted {
		var below kadm.Offsets
		below.AddOffset("t", 0, 1, -1)
		_, err := kadm.NewClient(c).DeleteRecords(t.Context(), below)
		check(err)
	}
	check(b.Close())
	return dir, ms
}

func TestTimeIndexGapsAreExplained(t *testing.T) {
	for name, c := range map[string]struct {
		ahead   time.Duration
		deleted bool
	}{"replay": {24 * time.Hour, false}, "fast clock": {10 * time.Minute, false}, "deleted": {59 * time.Minute, true}} {
		t.Run(name, func(t *testing.T) {
			dir, ms := writeIndexGap(t, c.ahead, c.deleted)
			find := fmt.Sprint("find --explain --topic t --time ", ms)
			expect := func(command, want string, kafka bool) {
				t.Helper()
				out, errs, status := callLog(t, command, dir)
				if status != 0 || !strings.Contains(out, want) || strings.Contains(out, "Kafka") != kafka {
					t.Errorf("%s: status %d, want %q\n%s%s", command, status, want, out, errs)
				}
			}
			var found struct{ Explain inspect.Explanation }
			out, _, _ := callLog(t, find+" --json", dir)
			if err := json.Unmarshal([]byte(out), &found); err != nil {
				t.Fatal(err)
			}
			if e := found.Explain; !e.Blind || e.Summary == nil || e.BytesScanned > 72<<10 {
				t.Errorf("got %+v", e)
			}
			expect(find, "4. timestamp summary: the time index has a gap here; the scan reads", false)
			expect("stats --topic t", "fine: Tidemark uses timestamp summaries", false)

			if err := os.RemoveAll(filepath.Join(dir, layout.MetadataDir)); err != nil {
				t.Fatal(err)
			}
			expect(find+mayBePartial, "Kafka has no timestamp summaries", true)
			expect("stats --topic t"+mayBePartial, "Kafka's timestamp lookups scan about 7", true)
		})
	}
}

func TestScanWithoutSummaryIsExplained(t *testing.T) {
	for only, want := range map[bool]string{true: "the broker keeps", false: "Kafka scans it too"} {
		var out strings.Builder
		printGapScan(&out, &inspect.Explanation{Blind: true}, only)
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %q, got %q", want, out.String())
		}
	}
}
