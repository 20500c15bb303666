package tidemark

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

// storeWithout returns a closed store whose log a-0 had the offsets 0 to 4 in a segment each, until some were removed.
func storeWithout(t *testing.T, removed ...int64) string {
	dir := t.TempDir()
	s := open(t, dir, Options{Config: map[string]string{"segment.bytes": "1048576"}})
	l := create(t, s, "a")
	for i := range 5 {
		written := at.Add(time.Duration(i) * time.Second)
		must.Value(l.Append(Record{Key: []byte("k"), Value: make([]byte, 600_000), Time: written}))
	}
	must.Succeed(t, s.Close())
	for _, base := range removed {
		must.Succeed(t, os.Remove(filepath.Join(dir, "a-0", fmt.Sprintf("%020d.log", base))))
	}
	return dir
}

func failingOffsets(l *Log) (failing []int64) {
	for offset := range int64(5) {
		for _, err := range l.Read(offset) {
			if errors.Is(err, ErrCorrupt) {
				failing = append(failing, offset)
			}
			break
		}
	}
	return failing
}

func TestMissingSegmentsAreNotSkipped(t *testing.T) {
	for _, removed := range [][]int64{{0}, {2}, {4}, {0, 1, 3}, {0, 1, 2, 3, 4}} {
		dir := storeWithout(t, removed...)
		for i, openStore := range []func(string, Options) (*Store, error){OpenReadOnly, Open, OpenReadOnly, Open} {
			s := must.Value(openStore(dir, Options{}))
			l := must.Value(s.Log("a", 0))
			if got := failingOffsets(l); !slices.Equal(got, removed) {
				t.Errorf("open %d without %v: reads fail at %v", i, removed, got)
			}
			if _, _, err := l.OffsetForTime(at.Add(time.Hour)); !errors.Is(err, ErrCorrupt) {
				t.Errorf("open %d without %v: the lookup gives %v", i, removed, err)
			}
			matches := 0
			var failure error
			for _, err := range l.Find(t.Context(), Query{Key: []byte("k")}) {
				failure = errors.Join(failure, err)
				if err == nil {
					matches++
				}
			}
			if matches != 5-len(removed) || !errors.Is(failure, ErrCorrupt) {
				t.Errorf("open %d without %v: found %d records and %v", i, removed, matches, failure)
			}
			must.Succeed(t, s.Close())
		}

		for _, marker := range must.Value(filepath.Glob(filepath.Join(dir, "a-0", "tidemark.missing.*"))) {
			must.Succeed(t, os.Remove(marker))
		}
		for _, openStore := range []func(string, Options) (*Store, error){OpenReadOnly, Open} {
			s := must.Value(openStore(dir, Options{}))
			if got := failingOffsets(must.Value(s.Log("a", 0))); got != nil {
				t.Errorf("after giving up %v: reads fail at %v", removed, got)
			}
			must.Succeed(t, s.Close())
		}
	}
}

// The partition may have been tiered and compacted where it came from.
func TestGapsOfACopiedPartitionAreNoLoss(t *testing.T) {
	dir := t.TempDir()
	must.Succeed(t, os.CopyFS(filepath.Join(dir, "a-0"), os.DirFS(filepath.Join(storeWithout(t, 0, 2), "a-0"))))
	for i, openStore := range []func(string, Options) (*Store, error){OpenReadOnly, Open} {
		s := must.Value(openStore(dir, Options{}))
		if got := failingOffsets(must.Value(s.Log("a", 0))); got != nil {
			t.Errorf("open %d: reads fail at %v", i, got)
		}
		must.Succeed(t, s.Close())
	}
}
