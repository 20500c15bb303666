//go:build !race

package validation

import (
	"fmt"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/allocs"
	"tidemark/test/harness/must"
)

// maxAllocatedBytes applies to a batch of any size.
const maxAllocatedBytes = 1 << 10

// reading returns a function that decodes a batch with its keys and values, like compaction and the tools.
func reading(t *testing.T, batch []byte) func() {
	return func() {
		it := must.Value(record.NewIterator(batch, record.IterOptions{}))
		for it.Next() {
		}
		must.Succeed(t, it.Err())
	}
}

func TestMemoryPerBatch(t *testing.T) {
	for name, plain := range map[string]record.Batch{"tiny": jsonBatch(1, 200), "medium": jsonBatch(600, 200),
		"large": jsonBatch(6500, 200), "large record": jsonBatch(1, 1_100_000)} {
		for _, f := range framings {
			t.Run(fmt.Sprint(name, "/", f), func(t *testing.T) {
				batch, reserved := f.batch(plain), new(peakMemory)
				allocs.AtMost(t, maxAllocatedBytes, producing(t, batch, f.codec, reserved))
				allocs.AtMost(t, maxAllocatedBytes, reading(t, batch))
				if reserved.bytes > 2*len(plain)+256<<10 {
					t.Errorf("reserved %d bytes for %d bytes of records", reserved.bytes, len(plain))
				}
			})
		}
	}
}

func TestMemoryPerRecompressedBatch(t *testing.T) {
	for name, plain := range map[string]record.Batch{"tiny": jsonBatch(1, 200), "large": jsonBatch(6500, 200)} {
		for target, source := range map[record.Codec]record.Codec{record.None: record.LZ4, record.Gzip: record.None,
			record.Snappy: record.LZ4, record.LZ4: record.Snappy, record.Zstd: record.LZ4} {
			t.Run(fmt.Sprint(name, "/", target), func(t *testing.T) {
				allocs.AtMost(t, maxAllocatedBytes, producing(t, framing{codec: source}.batch(plain), target, nil))
			})
		}
	}
}
