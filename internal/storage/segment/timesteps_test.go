package segment

import (
	"bytes"
	"pgregory.net/rapid"
	"slices"
	"testing"

	"tidemark/record"
)

type rec struct{ offset, timestamp int64 }

// drawBatch returns a batch with a random codec and timestamps in random order, and its records.
func drawBatch(t *rapid.T, base int64) (record.Batch, []rec) {
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.LeaderEpoch = base, 3
	o.Codec = record.Codec(rapid.IntRange(0, 4).Draw(t, "codec"))
	b := record.NewBuilder(o)
	var list []rec
	ts := rapid.Int64Range(-1, 1000).Draw(t, "start")
	least := rapid.SampledFrom([]int64{-50, 0, 1}).Draw(t, "least step")
	for range rapid.IntRange(1, 400).Draw(t, "records") {
		ts = max(ts+rapid.Int64Range(least, 50).Draw(t, "step"), record.NoTimestamp)
		r := rec{base, ts}
		if err := b.AppendAt(r.offset, r.timestamp, nil, []byte("value"), nil); err != nil {
			t.Fatal(err)
		}
		list = append(list, r)
		base += 1 + rapid.Int64Range(0, 3).Draw(t, "gap")/3*2 // as compaction leaves them
	}
	batch := record.Batch(bytes.Clone(b.Bytes()))
	if rapid.IntRange(0, 4).Draw(t, "LogAppendTime") == 0 {
		batch.SetMaxTimestamp(ts, record.LogAppendTime)
		for i := range list {
			list[i].timestamp = ts
		}
	}
	return batch, list
}

func first(list []rec, wanted func(rec) bool) (rec, bool) {
	if i := slices.IndexFunc(list, wanted); i >= 0 {
		return list[i], true
	}
	return rec{}, false
}

// Each lookup runs three times: without time steps, while they are built, and with them. All three must agree with a
// linear search.
func TestTimeStepsMatchTheRecords(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		env := testEnv(t)
		env.TimeStepsMinBytes = 1
		s, err := segmentOf(Create(env, 0, Config{IndexIntervalBytes: 500, MaxIndexBytes: 1 << 16}))
		if err != nil {
			rt.Fatal(err)
		}
		defer s.Release()
		var all []rec
		largest, next := int64(-1), int64(0)
		for range rapid.IntRange(1, 4).Draw(rt, "batches") {
			batch, list := drawBatch(rt, next)
			add(t, s, batch)
			all, next, largest = append(all, list...), batch.NextOffset(), max(largest, batch.MaxTimestamp())
		}
		size, _ := s.Size()
		for range 20 {
			ts := rapid.Int64Range(-1, largest+1).Draw(rt, "ts")
			from := max(rapid.Int64Range(-next, next).Draw(rt, "from"), 0)
			want, some := first(all, func(r rec) bool { return r.timestamp >= ts && r.offset >= from })
			for turn := range 3 {
				f, ok, err := s.OffsetForTime(ts, from, size, nil)
				if err != nil || ok != some || ok && f != (TimestampOffset{want.timestamp, want.offset, 3}) {
					rt.Fatalf("turn %d, time %d from %d: %+v %v %v, want %+v", turn, ts, from, f, ok, err, want)
				}
			}
		}
		want, some := first(all, func(r rec) bool { return r.timestamp == largest })
		for range 3 {
			f, ok, err := s.MaxTimestamp(size)
			if err != nil || ok != some || ok && f != (TimestampOffset{want.timestamp, want.offset, 3}) {
				rt.Fatalf("largest: %+v %v %v, want %+v", f, ok, err, want)
			}
		}
	})
}

// steps returns a batch of n records that are one millisecond apart and have values of size bytes.
func steps(t testing.TB, base, ts int64, n, size int, codec record.Codec) record.Batch {
	t.Helper()
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.Codec = base, codec
	b := record.NewBuilder(o)
	for i := range n {
		if err := b.Append(ts+int64(i), nil, make([]byte, size), nil); err != nil {
			t.Fatal(err)
		}
	}
	return bytes.Clone(b.Bytes())
}

// withTimeSteps returns a segment with one batch that has time steps. Its offsets and timestamps run from 0 to 999.
func withTimeSteps(t testing.TB, codec record.Codec) *Segment {
	t.Helper()
	s, err := segmentOf(Create(testEnv(t), 0, Config{IndexIntervalBytes: 500, MaxIndexBytes: 1 << 16}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Release)
	add(t, s, steps(t, 0, 0, 1000, 1000, codec))
	for range 2 {
		wantFound(t, s, 500, 500)
	}
	if n := s.env.Metrics.TimeStepSearches.Load(); n != 0 {
		t.Fatalf("%d answers by time steps that were not made yet", n)
	}
	wantFound(t, s, 501, 501)
	if n := s.env.Metrics.TimeStepSearches.Load(); n != 1 {
		t.Fatalf("%d answers by time steps", n)
	}
	return s
}

// With time steps, a lookup reads little more than the header of a 1 MiB batch.
func TestTimeStepsSaveReading(t *testing.T) {
	for _, codec := range []record.Codec{record.None, record.Gzip, record.Zstd} {
		s := withTimeSteps(t, codec)
		size, _ := s.Size()
		var trace Trace
		if _, ok, err := s.OffsetForTime(999, 0, size, &trace); !ok || err != nil {
			t.Fatal(ok, err)
		}
		readAtOnce := size <= s.backend.maxPrefetchedInterval() // zstd makes the batch that small
		if trace.BatchesDecoded != 0 || trace.BytesScanned > 2048 && !readAtOnce {
			t.Errorf("%v: %+v", codec, trace)
		}
	}
}

// If another batch takes the position of a batch with time steps, the old steps must not be used.
func TestTimeStepsGoWithTheBatch(t *testing.T) {
	other := steps(t, 0, 5, 1000, 1000, record.None)
	for name, change := range map[string]func(s *Segment) error{
		"truncated": func(s *Segment) error {
			if err := keepWriter(s.Truncate(0, 0)); err != nil {
				return err
			}
			add(t, s, other)
			return nil
		},
		"overwritten": func(s *Segment) error {
			_, err := s.files().log.WriteAt(other, 0)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := withTimeSteps(t, record.None)
			generation := s.current.load().generation
			if err := change(s); err != nil {
				t.Fatal(err)
			}
			if name != "overwritten" && s.current.load().generation == generation {
				t.Error("the time steps were not cleared")
			}
			for range 3 {
				wantFound(t, s, 500, 495)
			}
		})
	}
}

// A batch that has a wrong checksum or cannot be decoded to its end gets no time steps, so repeated lookups give the
// same result as the first.
func TestTimeStepsOfCorruption(t *testing.T) {
	good := steps(t, 1000, 1000, 1000, 1000, record.None)
	cut := steps(t, 0, 0, 1000, 1000, record.None)
	cut[len(cut)-1] = 9 // the last record now has headers that are not there
	cut.SetMaxTimestamp(-5, record.CreateTime)
	cut.SetMaxTimestamp(999, record.CreateTime) // computes the checksum
	flipped := steps(t, 0, 0, 1000, 1000, record.None)
	flipped[500_000] ^= 1
	for name, c := range map[string]struct {
		batch record.Batch
		wants map[int64]int64
	}{
		"wrong checksum": {flipped, map[int64]int64{100: 1000, 900: 1000}},
		"cut record":     {cut, map[int64]int64{100: 100, 998: 998, 999: 1000}},
	} {
		t.Run(name, func(t *testing.T) {
			env := testEnv(t)
			s, err := segmentOf(Create(env, 0, Config{IndexIntervalBytes: 500, MaxIndexBytes: 1 << 16}))
			if err != nil {
				t.Fatal(err)
			}
			add(t, s, c.batch)
			add(t, s, good)
			if err := writerOf(s).Finish(); err != nil {
				t.Fatal(err)
			}
			s.Release()
			s = Open(env, 0, Config{IndexIntervalBytes: 500, MaxIndexBytes: 1 << 16}, HasIndex|HasTime)
			defer s.Release()
			for range 4 {
				for ts, want := range c.wants {
					wantFound(t, s, ts, want)
				}
			}
		})
	}
}

// A batch with too many steps is decoded every time.
func TestTimeStepsAreBounded(t *testing.T) {
	env := testEnv(t)
	s, err := segmentOf(Create(env, 0, Config{IndexIntervalBytes: 500, MaxIndexBytes: 1 << 16}))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	n := int64(maxStepsBytes / 2)
	add(t, s, steps(t, 0, 0, int(n), 0, record.Snappy))
	for _, ts := range []int64{n - 1, n - 1, n - 1, 5} {
		wantFound(t, s, ts, ts)
	}
	if got := env.Metrics.TimeStepSearches.Load(); got != 0 || env.Pages.Stats().SizeBytes > 4096 {
		t.Errorf("%d answers by time steps, cache %+v", got, env.Pages.Stats())
	}
}

// TestTimeStepBlocks tries every number of steps up to just over three blocks.
func TestTimeStepBlocks(t *testing.T) {
	for n := range 3*stepsPerBlock + 2 {
		var m stepsBuilder
		for i := range int64(n) {
			m.add(10*i, 100+3*i)
			m.add(10*i+1, 100+3*i) // no step
		}
		built := m.build(make([]byte, record.HeaderSize))
		for ts := int64(98); ts < 104+3*int64(n); ts++ {
			want := max((ts-100+2)/3, 0)
			timestamp, offset, ok := built.first(ts)
			if ok != (want < int64(n)) || ok && (timestamp != 100+3*want || offset != 10*want) {
				t.Fatalf("%d steps, time %d: %d %d %v, want step %d", n, ts, timestamp, offset, ok, want)
			}
		}
	}
}
