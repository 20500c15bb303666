package validation

import (
	"fmt"
	"testing"

	"tidemark/record"
)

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
