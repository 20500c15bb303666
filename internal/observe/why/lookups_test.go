package why_test

import (
	"os"
	"testing"
	"time"

	"tidemark/internal/storage/layout"
)

func TestLookups(t *testing.T) { play(t, lookups) }

var lookups = []scenario{
	{"huge-batches", "reads about 2.0 MiB", all, func(w *world) {
		w.create(1, "max.message.bytes=9000000")
		w.write(ago(0), either(w, 2000, 900), kib)
		w.write(ago(0), 1, 10)
	}},
	{"wide-index-interval", "index.interval.bytes is 10000000", all, func(w *world) {
		w.create(1, either(w, "index.interval.bytes=10000000", "index.interval.bytes=16384"))
		w.writeAged(200*kib, 0, 0, 0)
	}},
	{"wide-index-interval", "segment 0 of orders-0 can scan 400", onDisk, func(w *world) {
		w.create(1, hourly, "index.interval.bytes=10000000")
		w.writeAged(either(w, 200*kib, kib), 2*time.Hour, 2*time.Hour, 2*time.Hour, 0)
		w.alter(w.topic, "index.interval.bytes", "4096")
	}},
	{"missing-index", "starting with 00000000000000000000.timeindex", both, func(w *world) {
		w.create(1, hourly)
		w.writeAged(5*kib, day, day, 0)
		name := either(w, w.file(0, layout.TimeIndex), w.file(2, layout.Snapshot))
		w.whileStopped(func() {})
		w.again = func() { w.must(os.RemoveAll(name)) } // the broker rebuilds it
	}},
	{"timestamps-out-of-order", "after offset 0", all, func(w *world) {
		w.create(1)
		now := ago(0)
		for i := range int64(4) {
			w.write(now-i*either[int64](w, 600_000, 500), 1, 100*kib)
		}
	}},
	{"future-record", "gets past offset 1 of orders-0", all, func(w *world) {
		w.create(1, anyClock)
		w.writeAged(either(w, 100*kib, kib), 0, either(w, -400*day, -5*time.Minute), 0, 0)
	}},
	{"no-timestamps", "have no timestamp", all, func(w *world) {
		w.create(1, "message.timestamp.type="+either(w, "CreateTime", "LogAppendTime"))
		w.write(-1, 10, 100)
	}},
}
