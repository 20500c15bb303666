package validation

import (
	"testing"

	"tidemark/internal/storage/logconfig"
	"tidemark/record"
)

// BenchmarkProduceChecks checks what producers send, and brings it into the topic's codec.
func BenchmarkProduceChecks(b *testing.B) {
	for _, c := range []struct {
		name           string
		source, target record.Codec
	}{{"none", record.None, record.None}, {"gzip", record.Gzip, record.Gzip}, {"snappy", record.Snappy, record.Snappy},
		{"lz4", record.LZ4, record.LZ4}, {"zstd", record.Zstd, record.Zstd}, {"lz4-zstd", record.LZ4, record.Zstd},
		{"zstd-lz4", record.Zstd, record.LZ4}} {
		o := record.DefaultBuilderOptions()
		o.Codec = c.source
		builder := record.NewBuilder(o)
		value := make([]byte, 100)
		for i := range 150 {
			for j := range value {
				value[j] = byte(i*j%61) + ' '
			}
			if err := builder.Append(1_790_000_000_000+int64(i), []byte("key"), value, nil); err != nil {
				b.Fatal(err)
			}
		}
		batch := builder.Bytes()
		cfg := logconfig.Default()
		cfg.CompressionType = logconfig.CompressionType(c.target)
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				k := Validator{Config: &cfg, Name: "t-0", NowMs: 1_790_000_000_000}
				if _, err := k.Check(batch); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
