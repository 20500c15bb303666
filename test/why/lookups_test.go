package why_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/observe/why"
	"tidemark/internal/storage/format/layout"
)

func TestLookups(t *testing.T) { play(t, lookups) }

var lookups = []scenario{
	{"huge-batches", "reads about 2.0 MiB", all, func(w *fixture) {
		w.expectNote(false)
		w.create(1, "max.message.bytes=9000000")
		w.write(ago(0), either(w, 2000, 900), kib)
		w.write(ago(0), 1, 10)
	}},
	{"wide-index-interval", "index.interval.bytes is 10000000", all, func(w *fixture) {
		w.expectNote(true)
		w.create(1, either(w, "index.interval.bytes=10000000", "index.interval.bytes=16384"))
		w.writeAged(200*kib, 0, 0, 0)
	}},
	{"wide-index-interval", "segment 0 of orders-0 can scan 400", onDisk, func(w *fixture) {
		w.create(1, hourly, "index.interval.bytes=10000000")
		w.writeAged(either(w, 200*kib, kib), 2*time.Hour, 2*time.Hour, 2*time.Hour, 0)
		w.alter(w.topic, "index.interval.bytes", "4096")
	}},
	{"missing-index", "starting with 00000000000000000000.timeindex", both, func(w *fixture) {
		w.create(1, hourly)
		w.writeAged(5*kib, day, day, 0)
		name := either(w, w.file(0, layout.TimeIndex), w.file(2, layout.Snapshot))
		w.whileStopped(func() {})
		w.again = func() { w.must(os.RemoveAll(name)) } // the broker rebuilds it
	}},
	{"timestamps-out-of-order", "after offset 0", onKafka, replay},
	{"markers-ahead", "records after offset 1 are", all, func(w *fixture) {
		w.expectNote(true)
		w.create(1)
		for i := range time.Duration(3) {
			c := w.beginTransaction(time.Now().Add(either(w, i*time.Hour-day, -20*time.Second)))
			w.must(c.EndTransaction(w.Context(), true))
		}
	}},
	{"future-record", "gets past offset 1 of orders-0", all, func(w *fixture) {
		w.create(1, anyClock)
		w.writeAged(either(w, 100*kib, kib), 0, either(w, -400*day, -5*time.Minute), 0, 0)
	}},
	{"no-timestamps", "have no timestamp", all, func(w *fixture) {
		w.create(1, "message.timestamp.type="+either(w, "CreateTime", "LogAppendTime"))
		w.write(-1, 10, 100)
	}},
}

func replay(w *fixture) {
	w.create(1)
	now := ago(0)
	for i := range int64(4) {
		w.write(now-i*either[int64](w, 600_000, 500), 1, 100*kib)
	}
}

func fastClock(w *fixture) {
	w.create(1)
	w.writeAged(100*kib, 0, -10*time.Minute, 0, 0, 0)
}

func deleteNewest(w *fixture) {
	w.create(1)
	w.writeAged(100*kib, -59*time.Minute, 0, 0, 0)
	var below kadm.Offsets
	below.AddOffset(w.topic, 0, 1, -1)
	deleted, err := w.admin.DeleteRecords(w.Context(), below)
	w.must(err)
	w.must(deleted.Error())
}

// Disorder makes only Kafka scan.
func TestScansAreReportedUnlessOnlyTidemarkServes(t *testing.T) {
	for name, c := range map[string]struct {
		build            func(*fixture)
		tidemark, others string
	}{
		"replay":     {replay, "", "warning timestamps-out-of-order, Kafka"},
		"fast clock": {fastClock, "", "warning timestamps-out-of-order, Kafka"},
		"deleted":    {deleteNewest, "", "warning deleted-timestamp, Kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, true, func(t *testing.T, w *fixture) {
				w.question.Area = why.Lookups
				expect := func(source string, r *why.Report, want string) {
					var got []string
					for _, f := range r.Findings {
						if f.Cause == "cold-cache" {
							continue
						}
						got = append(got, f.Severity+" "+f.Cause)
						if strings.Contains(f.Sentence+f.Advice, "scan") {
							got = append(got, regexp.MustCompile("Kafka|$").FindString(f.Sentence))
						}
					}
					if strings.Join(got, ", ") != want {
						t.Errorf("%s: want %q, got %+v", source, want, r.Findings)
					}
				}
				c.build(w)
				expect("broker", w.askBroker(), c.tidemark)
				w.node.Stop(w)
				expect("its directory", w.askDirectory(), c.tidemark)
				w.must(os.RemoveAll(filepath.Join(w.dir, layout.MetadataDir)))
				expect("without metadata", w.askDirectory(), c.others)
			})
		})
	}
}

func TestMissingSummaryIsNotedUntilItsFirstUse(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.question.Area = why.Lookups
		expect := func(r *why.Report, want bool) {
			t.Helper()
			if slices.ContainsFunc(r.Findings, func(f why.Finding) bool { return f.Cause == "missing-summary" }) != want {
				t.Errorf("want %v, got %+v", want, r.Findings)
			}
		}
		deleteNewest(w)
		w.writeAged(900*kib, make([]time.Duration, 10)...)
		for range 200 { // enough blocks for a page of the summary
			w.writeAged(16*kib, 0)
		}
		expect(w.askBroker(), false)
		w.whileStopped(func() {
			expect(w.askDirectory(), false)
			w.must(os.Remove(filepath.Join(w.folder(), layout.SummaryName(0))))
			expect(w.askDirectory(), true)
		})
		w.done(w.admin.ListOffsetsAfterMilli(w.Context(), ago(0), w.topic))
		time.Sleep(2 * time.Second) // the build runs in the background, but the scrub has not started yet
		expect(w.askBroker(), false)
	})
}

func TestReportUsesTheTimeOfTheData(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.question.Topics, w.question.Notes = []string{w.topic}, true
		w.create(1, "retention.ms=14400000")
		for _, age := range []time.Duration{6 * time.Hour, 5 * time.Hour} {
			w.must(w.beginTransaction(time.Now().Add(-age)).EndTransaction(w.Context(), true))
		}
		expect := func(r *why.Report) {
			for _, want := range []string{"its newest record is 5h", "tidemark log find --bootstrap-server"} {
				if text := fmt.Sprintf("%+v", r); !strings.Contains(text, want) {
					t.Errorf("no %q in %s", want, text)
				}
			}
		}
		expect(w.askBroker())
		w.node.Stop(w)
		expect(w.askDirectory())
	})
}
