package cleaner

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

var (
	valueBytes = flag.Int("value", 100, "`bytes` in each value of BenchmarkRound")
	codecName  = flag.String("codec", "none", "compression `codec` of BenchmarkRound")
)

// BenchmarkRound reports the speed and memory of compacting a log on disk. Each key has two records of 100 bytes, in
// batches of 100.
func BenchmarkRound(b *testing.B) {
	keys, size := 1_000_000*trial.Scale(b), *valueBytes
	codec, ok := record.ParseCodec(*codecName)
	if !ok {
		b.Fatalf("unknown codec %q", *codecName)
	}
	for range b.N {
		b.StopTimer()
		root := b.TempDir()
		log := writeKeys(b, root, keys, size, codec)
		c := benchCleaner(log, root, keys)
		bytes, err := log.SizeBytes()
		must.Succeed(b, err)
		stop := proc.WatchMemory()
		before := cpuTime(b)
		b.StartTimer()
		if !c.Pass(context.Background()) {
			b.Fatal(c.Uncleanable())
		}
		b.StopTimer()
		used := cpuTime(b) - before
		peak := stop()
		after, err := log.SizeBytes()
		must.Succeed(b, err)
		m := c.Metrics()
		b.ReportMetric(float64(bytes)/1e6/m.Took().Seconds(), "MB/s")
		b.ReportMetric(float64(2*keys)/m.Took().Seconds(), "records/s")
		b.ReportMetric(used.Seconds()/(float64(bytes)/1e9), "CPU-s/GB")
		b.ReportMetric(float64(peak)/1e6, "MB-memory")
		b.ReportMetric(float64(bytes)/1e6, "MB-before")
		b.ReportMetric(float64(after)/1e6, "MB-after")
		must.Succeed(b, log.Abandon())
		must.Succeed(b, os.RemoveAll(root))
	}
}

func benchCleaner(log *commitlog.Log, root string, keys int) *Cleaner {
	cfg := DefaultConfig()
	cfg.DedupeBufferBytes = max(cfg.DedupeBufferBytes, int64(float64(keys)*slotBytes/cfg.LoadFactor*1.01))
	part := Partition{Name: testName, Log: log, Dir: root}
	return New(Options{FS: vfs.OS(), Config: cfg, Clock: time.Now,
		Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() },
		Logs:  func() []Partition { return []Partition{part} }})
}

// writeKeys makes a log with two records of each key, the later ones in another order.
func writeKeys(b *testing.B, root string, keys, size int, codec record.Codec) *commitlog.Log {
	dir := filepath.Join(root, testName.String())
	must.Succeed(b, os.MkdirAll(dir, 0o755))
	cfg := commitlog.DefaultConfig()
	cfg.CleanupPolicy, cfg.MinCleanableDirtyRatio = commitlog.CleanupCompact, 0
	cfg.MessageTimestampAfterMaxMs = 1 << 62
	cfg.SegmentBytes = 256 << 20
	log, err := commitlog.Open(commitlog.Options{FS: vfs.OS(), Dir: dir, Topic: testName.Topic, Config: cfg,
		Clock: time.Now, LastRun: recovery.LastRun{Clean: true}})
	must.Succeed(b, err)
	value := bytes.Repeat([]byte("v"), size)
	o := record.DefaultBuilderOptions()
	o.Codec = codec
	builder := record.NewBuilder(o)
	const perBatch = 100
	for i := 0; i < 2*keys; i += perBatch {
		builder.Reset(o)
		for j := i; j < i+perBatch; j++ {
			key := j % keys
			if j >= keys {
				key = (key*7919 + 13) % keys
			}
			must.Succeed(b, builder.Append(1_700_000_000_000+int64(j), fmt.Appendf(nil, "key-%09d", key), value, nil))
		}
		_, err := log.AppendAsLeader(builder.Bytes(), commitlog.AppendOptions{})
		must.Succeed(b, err)
	}
	must.Succeed(b, log.Roll())
	log.UpdateHighWatermark(log.EndOffset())
	must.Succeed(b, log.Flush())
	return log
}

// cpuTime returns the CPU time that the process has used.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	must.Succeed(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkOffsetMap puts and finds keys.
func BenchmarkOffsetMap(b *testing.B) {
	m := newOffsetMap(1<<31-1, 0.9)
	keys := make([][]byte, 1<<20)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "key-%09d", i)
	}
	b.Run("put", func(b *testing.B) {
		for i := range b.N {
			m.put(keys[i&(1<<20-1)], int64(i))
		}
	})
	b.Run("get", func(b *testing.B) {
		for i := range b.N {
			m.get(keys[i&(1<<20-1)])
		}
	})
}
