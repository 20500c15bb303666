package validation

import (
	"fmt"
	"testing"

	"tidemark/internal/storage/commitlog/logconfig"
	"tidemark/record"
)

// peakMemory is a record.Memory that records the largest reservation.
type peakMemory struct{ bytes int }

func (m *peakMemory) Acquire(n int64) { m.bytes = max(m.bytes, int(n)) }
func (*peakMemory) Release(int64)     {}

// producing returns a function that validates a batch for a topic with the given codec.
func producing(t testing.TB, batch []byte, target record.Codec, memory record.Memory) func() {
	config := logconfig.Default()
	config.CompressionType, config.MaxMessageBytes = logconfig.CompressionType(target), 2<<20
	return func() {
		v := Validator{Config: &config, NowMs: nowMs, Decode: record.IterOptions{Memory: memory}}
		defer v.Release()
		if _, err := v.Check(batch); err != nil {
			t.Fatal(err)
		}
	}
}

// BenchmarkProduceChecks checks what producers send, and brings it into the topic's codec.
func BenchmarkProduceChecks(b *testing.B) {
	for _, records := range []int{1, 75, 6500} {
		plain := jsonBatch(records, 200)
		run := func(f framing, target record.Codec) {
			b.Run(fmt.Sprintf("records=%d/%v/to=%v", records, f, target), func(b *testing.B) {
				produce := producing(b, f.batch(plain), target, new(peakMemory))
				produce()
				b.ReportAllocs()
				for b.Loop() {
					produce()
				}
			})
		}
		for _, f := range framings {
			run(f, f.codec)
		}
		run(framing{client: "Tidemark", codec: record.LZ4}, record.Zstd)
		run(framing{client: "Tidemark", codec: record.Zstd}, record.LZ4)
	}
}
