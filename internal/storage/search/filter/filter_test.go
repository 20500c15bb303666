package filter

import (
	"slices"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestFilter(t *testing.T) {
	records := []record.Record{
		{Offset: 0, Timestamp: 10, Key: []byte("a")},
		{Offset: 1, Timestamp: record.NoTimestamp, Key: []byte{}},
		{Offset: 2, Timestamp: 20},
	}
	for name, c := range map[string]struct {
		narrow func(*Filter)
		want   []int64
	}{
		"everything":   {func(*Filter) {}, []int64{0, 1, 2}},
		"offsets":      {func(f *Filter) { f.From, f.To = 1, 2 }, []int64{1}},
		"earliest":     {func(f *Filter) { f.Earliest = 20 }, []int64{2}},
		"before 1970":  {func(f *Filter) { f.Earliest = -5 }, []int64{0, 2}},
		"latest":       {func(f *Filter) { f.Latest = 10 }, []int64{0}},
		"empty key":    {func(f *Filter) { f.Keys = [][]byte{{}} }, []int64{1}},
		"key and time": {func(f *Filter) { f.Keys, f.Latest = [][]byte{{}, []byte("a")}, 30 }, []int64{0}},
	} {
		f := Offsets(0, 3)
		c.narrow(&f)
		for _, r := range records {
			want := slices.Contains(c.want, r.Offset)
			if f.Matches(&r) != want {
				t.Errorf("%s: offset %d matches: %t", name, r.Offset, !want)
			}
			b := record.NewBuilder(record.BuilderOptions{BaseOffset: r.Offset})
			must.Succeed(t, b.Append(r.Timestamp, r.Key, nil, nil))
			if h := must.Value(record.ParseHeader(b.Bytes())); want && !f.MayHold(&h) {
				t.Errorf("%s: the batch of offset %d is skipped", name, r.Offset)
			}
		}
	}
}
