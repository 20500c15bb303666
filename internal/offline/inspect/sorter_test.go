package inspect

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
)

func TestTimeSorter(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	rng := rand.New(rand.NewPCG(1, 2))
	for _, memory := range []int{1, 2000, 1 << 20} {
		for _, limit := range []int64{0, 1, 20, 200, 5000} {
			s := NewTimeSorter(limit)
			s.MemoryBytes = memory
			var want []string
			for _, tp := range []kafka.TopicPartition{{Topic: "b"}, {Topic: "a", Partition: 1}, {Topic: "a"}} {
				for offset := range int64(150) {
					l := Line{TopicPartition: tp, LineInfo: LineInfo{Offset: offset, Timestamp: rng.Int64N(60) - 1}}
					l.Text = fmt.Appendf(nil, "%02d %v %03d\n", l.Timestamp, tp, offset)
					want = append(want, string(l.Text))
					must.Succeed(t, s.Add(l))
					clear(l.Text)
					if len(s.lines)*len(l.Text) > memory {
						t.Fatalf("%d lines in %d bytes of memory", len(s.lines), memory)
					}
				}
			}
			slices.Sort(want)
			if limit > 0 {
				want = want[:min(int(limit), len(want))]
			}
			var got strings.Builder
			must.Succeed(t, s.Finish(writeTo(&got)))
			if got.String() != strings.Join(want, "") {
				t.Errorf("memory %d, limit %d: got\n%.300s", memory, limit, got.String())
			}
			if files := must.Value(os.ReadDir(os.TempDir())); len(files) > 0 {
				t.Errorf("a killed process would leave %v behind", files)
			}
			s.Close()
		}
	}
}

func TestTimeSorterWithoutRoomWritesNothing(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()+"/missing")
	s, out := NewTimeSorter(0), new(strings.Builder)
	s.MemoryBytes = 1
	defer s.Close()
	if s.Add(Line{Text: []byte("a")}) == nil || s.Finish(writeTo(out)) == nil || out.Len() > 0 {
		t.Errorf("the failure was not reported; wrote %q", out)
	}
}

func writeTo(out *strings.Builder) func(Line) error {
	return func(l Line) error {
		_, err := out.Write(l.Text)
		return err
	}
}

func TestNewestOfEachKey(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	rng := rand.New(rand.NewPCG(3, 4))
	for _, memory := range []int{1, 5000, 1 << 20} {
		n := NewNewest()
		n.MemoryBytes = memory
		newest := map[string]Line{}
		for _, tp := range []kafka.TopicPartition{{Topic: "b"}, {Topic: "a"}, {Topic: "a", Partition: 1}} {
			last := map[string]Line{}
			for offset := range int64(200) {
				l := Line{TopicPartition: tp, LineInfo: LineInfo{Offset: offset, Timestamp: rng.Int64N(20)}}
				l.Key = fmt.Appendf(nil, "%02d", rng.IntN(60))
				l.Text = fmt.Appendf(nil, "%s %s %d %d\n", tp.Topic, l.Key, tp.Partition, offset)
				last[tp.Topic+string(l.Key)] = l
				must.Succeed(t, n.Add(l))
			}
			for key, l := range last {
				if l.Timestamp >= newest[key].Timestamp {
					newest[key] = l
				}
			}
		}
		var want []string
		for _, l := range newest {
			want = append(want, string(l.Text))
		}
		slices.Sort(want)
		var got strings.Builder
		must.Succeed(t, n.Finish(writeTo(&got)))
		if got.String() != strings.Join(want, "") {
			t.Errorf("memory %d: got\n%.300s", memory, got.String())
		}
		n.Close()
	}
}
