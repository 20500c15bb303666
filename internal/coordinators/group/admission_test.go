package group

import (
	"errors"
	"strings"
	"testing"
	"time"

	"tidemark/internal/base/memlimit"
)

type fullHeap struct{}

func (fullHeap) Usage() memlimit.Usage { return memlimit.Usage{Live: 1 << 30} }
func (fullHeap) Collect()              {}
func (fullHeap) ScaleMinimum(int64)    {}
func (fullHeap) SetSoftLimit(int64)    {}
func (fullHeap) ExplicitLimit() int64  { return 0 }

func TestCommitNeedsMemoryOnlyForLargerMetadata(t *testing.T) {
	m := newTestHost().m
	m.o.MemoryLimit = memlimit.New(memlimit.Options{Bytes: 1 << 20, Heap: fullHeap{}, Clock: time.Now,
		Rejected: func(error) {}})
	m.offsets = offsetTable{"g": {"t": {0: {}}}}
	for size, want := range map[int]error{smallMetadata: nil, smallMetadata + 1: memlimit.ErrExhausted} {
		partitions := []CommitPartition{{Metadata: new(strings.Repeat("x", size))}}
		err := m.admitCommit(&CommitRequest{Group: "g", Topics: []CommitTopic{{Topic: "t", Partitions: partitions}}})
		if !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v", size, err, want)
		}
	}
}
