package tidemark

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func findOffsets(t *testing.T, l *Log, q Query) (offsets []int64) {
	t.Helper()
	for r, err := range l.Find(t.Context(), q) {
		must.Succeed(t, err)
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

func smallSegments(fsys vfs.FS, keyIndex bool) Options {
	return Options{FS: fsys, KeyIndex: keyIndex, Config: map[string]string{"retention.ms": "-1",
		"segment.bytes": "1048576", "segment.index.bytes": "65536"}}
}

func TestFindEqualsAScan(t *testing.T) {
	s := open(t, "/logs", smallSegments(vfs.NewMem(), true))
	defer closeStore(t, s)
	l, rng := create(t, s, "t"), rand.New(rand.NewPCG(1, 2))
	keys := [][]byte{nil, {}, {0, 0xc8}}
	for i := range 40 {
		keys = append(keys, fmt.Append(nil, "k", i))
	}
	var all []Record
	for i := range 900 {
		all = append(all, Record{Key: keys[rng.IntN(len(keys))], Value: make([]byte, 3000),
			Time: at.Add(time.Duration(i-rng.IntN(200)) * time.Second)})
	}
	for batch := range slices.Chunk(all, 3) {
		_, err := l.Append(batch...)
		must.Succeed(t, err)
	}
	must.Succeed(t, l.BuildKeyIndexes(t.Context()))
	for _, key := range keys[:6] {
		from, to := all[rng.IntN(300)].Time, all[500+rng.IntN(400)].Time
		for _, q := range []Query{{}, {From: from}, {To: to}, {From: from, To: to}, {From: to, To: from}} {
			var want []int64
			for i, r := range all {
				if (key == nil || r.Key != nil && bytes.Equal(r.Key, key)) && !r.Time.Before(q.From) &&
					(q.To.IsZero() || r.Time.Before(q.To)) {
					want = append(want, int64(i))
				}
			}
			q.Key, q.ReadCommitted = key, rng.IntN(2) == 0
			if got := findOffsets(t, l, q); !slices.Equal(got, want) {
				t.Errorf("%+v:\n got %v\nwant %v", q, got, want)
			}
		}
	}
}

func TestKeyIndexIsBuiltInTheBackground(t *testing.T) {
	reads := &offlinetest.LogReads{FS: vfs.NewMem()}
	s := open(t, "/logs", smallSegments(reads, true))
	l := create(t, s, "t")
	for i := range 105 {
		_, err := l.Append(Record{Key: fmt.Append(nil, i), Value: make([]byte, 10_000)})
		must.Succeed(t, err)
	}
	skips := func() error {
		reads.Bytes.Store(0)
		if got := findOffsets(t, l, Query{Key: []byte("7")}); !slices.Equal(got, []int64{7}) || reads.Bytes.Load() > 300_000 {
			return fmt.Errorf("found %v in %d bytes", got, reads.Bytes.Load())
		}
		return nil
	}
	eventually.NoError(t, skips)
	closeStore(t, s)
	if err := l.BuildKeyIndexes(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("build: %v", err)
	}

	s, err := OpenReadOnly("/logs", Options{FS: reads})
	must.Succeed(t, err)
	defer closeStore(t, s)
	l, err = s.Log("t", 0)
	must.Succeed(t, err)
	must.Succeed(t, skips())
	if err := l.BuildKeyIndexes(t.Context()); !errors.Is(err, ErrReadOnly) {
		t.Errorf("build: %v", err)
	}
}

func TestFindReadCommittedMatchesKafka(t *testing.T) {
	for _, c := range golden.Cases(t, "05-", "06-", "07-", "08-", "11-") {
		if !c.Has(golden.Dir0) {
			continue
		}
		var want []int64
		records, _ := c.CommittedRecords(t)
		for _, r := range records {
			want = append(want, r.Offset)
		}
		for _, open := range []func(string, Options) (*Store, error){OpenReadOnly, Open} {
			s, err := open(logDirectory(t, c), Options{Config: map[string]string{"retention.ms": "-1"}})
			must.Succeed(t, err)
			l, err := s.Log(c.Info.Topic, c.Info.Partition)
			must.Succeed(t, err)
			if got := findOffsets(t, l, Query{ReadCommitted: true}); !slices.Equal(got, want) {
				t.Errorf("%s:\n got %v\nwant %v", c.Name, got, want)
			}
			closeStore(t, s)
		}
	}
}

func TestFindErrors(t *testing.T) {
	fsys := vfs.NewMem()
	s := open(t, "/logs", smallSegments(fsys, false))
	fill(t, create(t, s, "t"), 0, 4)
	if err := create(t, s, "t").BuildKeyIndexes(t.Context()); err == nil {
		t.Error("an index is built without the option")
	}
	closeStore(t, s)
	name := layout.FileName(0, layout.Log)
	offlinetest.Replace(t, fsys, "/logs/t-0/"+name,
		bytes.Replace(offlinetest.Read(t, fsys, "/logs/t-0", name), []byte("v1"), []byte("v9"), 1))
	s, err := OpenReadOnly("/logs", Options{FS: fsys})
	must.Succeed(t, err)
	l, err := s.Log("t", 0)
	must.Succeed(t, err)
	check := func(ctx context.Context, each func(), wantErr error, want string) {
		t.Helper()
		var got []string
		for r, err := range l.Find(ctx, Query{}) {
			each()
			if errors.Is(err, wantErr) {
				r.Value = []byte("error")
			}
			got = append(got, string(r.Value))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%v: got %q, want %s", wantErr, got, want)
		}
	}
	for _, err := range l.Find(t.Context(), Query{}) {
		if err != nil {
			t.Error(err)
		}
		break // the runtime panics if the iterator continues
	}
	check(t.Context(), func() {}, ErrCorrupt, "v0 error v2 v3")
	ctx, cancel := context.WithCancel(t.Context())
	check(ctx, cancel, context.Canceled, "v0 error")
	check(ctx, cancel, context.Canceled, "error")
	closeStore(t, s)
	check(t.Context(), func() {}, ErrClosed, "error")
}

func TestFindTakesAnyTime(t *testing.T) {
	s := open(t, "/logs", smallSegments(vfs.NewMem(), true))
	defer closeStore(t, s)
	l, key := create(t, s, "t"), []byte("k")
	for _, ms := range []int64{-9000, -5000, record.NoTimestamp, 0, 5000, -5000} {
		_, err := l.Append(Record{Key: key, Value: make([]byte, 400_000), Time: time.UnixMilli(ms)})
		must.Succeed(t, err)
	}
	must.Succeed(t, l.BuildKeyIndexes(t.Context()))
	for want, q := range map[string]Query{
		"[0 1 2 3 4 5]": {},
		"[0 1 3 5]":     {To: time.Unix(1, 0)},
		"[1 3 4 5]":     {From: time.Unix(-5, 0)},
		"[1 5]":         {From: time.Unix(-6, 0), To: time.Unix(-4, 0)},
		"[0 1 3 4 5]":   {From: time.Unix(-1<<62, 0), To: time.Unix(1<<62, 0)},
		"[]":            {To: time.Unix(-1<<62, 0)},
	} {
		for _, q.Key = range [][]byte{nil, key} {
			if got := fmt.Sprint(findOffsets(t, l, q)); got != want {
				t.Errorf("%+v: got %s, want %s", q, got, want)
			}
		}
	}
}

// A read in the gap that compaction has left at the end of a segment continues in the next segment.
func TestCorruptionAfterAGapIsReported(t *testing.T) {
	fsys := vfs.NewMem()
	s := open(t, "/logs", smallSegments(fsys, false))
	l := create(t, s, "t")
	for i := 0; i < 6; i += 2 {
		fill(t, l, i, i+2)
		must.Succeed(t, l.writer.Roll())
	}
	closeStore(t, s)
	first, second, third := layout.FileName(0, layout.Log), layout.FileName(2, layout.Log), layout.FileName(4, layout.Log)
	data := offlinetest.Read(t, fsys, "/logs/t-0", first)
	must.Succeed(t, fsys.MkdirAll("/copy/t-0", 0o755))
	for name, content := range map[string][]byte{
		first:  data[:offlinetest.Batches(data)[1].Pos],
		second: bytes.Replace(offlinetest.Read(t, fsys, "/logs/t-0", second), []byte("v2"), []byte("v9"), 1),
		third:  offlinetest.Read(t, fsys, "/logs/t-0", third),
	} {
		must.Succeed(t, vfs.WriteFileAtomic(fsys, "/copy/t-0/"+name, content))
	}
	s, err := OpenReadOnly("/copy", Options{FS: fsys})
	must.Succeed(t, err)
	defer closeStore(t, s)
	l, err = s.Log("t", 0)
	must.Succeed(t, err)
	for _, q := range []Query{{}, {From: at}, {ReadCommitted: true}} {
		var got []string
		for r, err := range l.Find(t.Context(), q) {
			if errors.Is(err, ErrCorrupt) {
				r.Value = []byte("error")
			}
			got = append(got, string(r.Value))
		}
		if want := "v0 error v3 v4 v5"; strings.Join(got, " ") != want {
			t.Errorf("%+v: got %q, want %s", q, got, want)
		}
	}
	var last error
	for _, err := range l.Read(0) {
		last = err
	}
	if !errors.Is(last, ErrCorrupt) {
		t.Errorf("Read ends with %v", last)
	}
}

func TestFindHasOnlyCommittedRecordsByDefault(t *testing.T) {
	c := golden.Load(t, "06-transactions") // it has aborted transactions, and ends in an open one
	s := must.Value(OpenReadOnly(logDirectory(t, c), Options{}))
	defer closeStore(t, s)
	l := must.Value(s.Log(c.Info.Topic, c.Info.Partition))
	committed := findOffsets(t, l, Query{ReadCommitted: true})
	var got []int64
	var last error
	for r, err := range l.Find(t.Context(), Query{}) {
		last = err
		if err == nil {
			got = append(got, r.Offset)
		}
	}
	if !slices.Equal(got, committed) || !errors.Is(last, ErrPartial) {
		t.Errorf("got %d records and %v, want %d and ErrPartial", len(got), last, len(committed))
	}
	if all := findOffsets(t, l, Query{ReadUncommitted: true}); len(all) <= len(committed) {
		t.Errorf("%d records with ReadUncommitted, and %d without", len(all), len(committed))
	}
	if got := findOffsets(t, l, Query{Key: []byte("plain1")}); !slices.Equal(got, []int64{1}) {
		t.Errorf("a key that the open transaction does not hold back has the offsets %v", got)
	}
}

func TestFindByHeadersInACompactedLog(t *testing.T) {
	fsys := vfs.NewMem()
	s := open(t, "/logs", Options{FS: fsys})
	defer closeStore(t, s)
	l := create(t, s, "t")
	for i, version := range []string{"1.4", "1.42", "1.42", "1.4"} {
		must.Value(l.Append(Record{Key: fmt.Append(nil, i%2), Time: at.Add(time.Duration(i) * time.Second),
			Headers: []Header{{Key: []byte("version"), Value: []byte(version)}}}))
	}
	bad := []Header{{Key: []byte("version"), Value: []byte("1.42")}}
	for want, q := range map[string]Query{
		"[1 2]":     {Headers: bad},
		"[0 2 3]":   {Headers: bad, Key: []byte("1"), Invert: true},
		"[0]":       {Headers: bad, Invert: true, To: at.Add(3 * time.Second)},
		"[0 1 2 3]": {Headers: []Header{{Key: []byte("version")}}, Producers: []int64{-1}},
		"[]":        {Producers: []int64{5}},
	} {
		if got := fmt.Sprint(findOffsets(t, l, q)); got != want {
			t.Errorf("%+v: got %s, want %s", q, got, want)
		}
	}
	must.Succeed(t, checkpoint.WriteOffsets(fsys, "/logs/"+checkpoint.CleanerOffsetFile,
		checkpoint.Offsets{{Topic: "t"}: 3}))
	for ms, partial := range map[time.Duration]bool{2000: true, 2001: false} {
		var last error
		for _, err := range l.Find(t.Context(), Query{To: at.Add(ms * time.Millisecond)}) {
			last = err
		}
		if errors.Is(last, ErrPartial) != partial {
			t.Errorf("up to %d ms: got %v", ms, last)
		}
	}
}

// A follower that copies a compacted log has no entry in the cleaner's checkpoint, so only gaps show the compaction.
func TestFindInACopyOfACompactedLog(t *testing.T) {
	for name, c := range map[string]struct {
		offsets []int64 // each record has its offset as its time, in seconds
		corrupt bool    // the third batch fails its checksum
		partial bool
	}{
		"no gap":                  {offsets: []int64{0, 1, 2, 3, 4, 5}},
		"a gap in the range":      {offsets: []int64{0, 1, 2, 3, 5}, partial: true},
		"a gap at its start":      {offsets: []int64{0, 1, 2, 4, 5}, partial: true},
		"a gap before the range":  {offsets: []int64{0, 2, 3, 4, 5}},
		"corruption is not a gap": {offsets: []int64{0, 1, 2, 3, 4, 5}, corrupt: true},
		"a gap after corruption":  {offsets: []int64{0, 1, 2, 3, 5}, corrupt: true, partial: true},
	} {
		for _, hasCheckpoint := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, checkpoint %t", name, hasCheckpoint), func(t *testing.T) {
				fsys := vfs.NewMem()
				must.Succeed(t, fsys.MkdirAll("/logs/t-0", 0o755))
				for i, offset := range c.offsets {
					o := record.DefaultBuilderOptions()
					o.BaseOffset = offset
					b := record.NewBuilder(o)
					must.Succeed(t, b.Append(at.Add(time.Duration(offset)*time.Second).UnixMilli(), nil, []byte("v"), nil))
					batch := b.Bytes()
					if c.corrupt && i == 2 {
						batch[len(batch)-1]++
					}
					must.Succeed(t, vfs.WriteFileAtomic(fsys, "/logs/t-0/"+layout.FileName(offset, layout.Log), batch))
				}
				if hasCheckpoint {
					must.Succeed(t, checkpoint.WriteOffsets(fsys, "/logs/"+checkpoint.CleanerOffsetFile, nil))
				}
				s := must.Value(OpenReadOnly("/logs", Options{FS: fsys}))
				defer closeStore(t, s)
				var last error
				q := Query{From: at.Add(3 * time.Second), To: at.Add(5 * time.Second), ReadUncommitted: true}
				for _, err := range must.Value(s.Log("t", 0)).Find(t.Context(), q) {
					last = err
				}
				if errors.Is(last, ErrPartial) != c.partial || !c.partial && last != nil {
					t.Errorf("the last result is %v", last)
				}
			})
		}
	}
}
