//go:build linux && (oracle || long)

package bench

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/scraper"
)

var lengthFlag = flag.Duration("length", time.Hour, "how long make bench-hour runs")

const (
	latencyValueBytes = 1024
	topRate           = 100_000
)

// BenchmarkHour measures Tidemark's latencies at the top rate while every kind of background work runs.
//
//	make bench-hour
func BenchmarkHour(b *testing.B) {
	windows := max(int(*lengthFlag/windowLength), 1)
	s := &session{b: b, ctx: interrupt(), began: time.Now(), planned: *lengthFlag, steps: windows}
	admin := loopback(proc.FreePorts(b, 1)[0])
	// As in Kafka, the flush scheduler's interval is also the default of flush.ms, so the measured topic is flushed too.
	r := s.startAll([]contender{tidemarkAt("Tidemark", proc.Tidemark(b), with(quickRetention,
		"tidemark.admin.listener", admin, "log.cleaner.backoff.ms", "3000", "log.flush.scheduler.interval.ms", "1000",
		"metadata.log.max.record.bytes.between.snapshots", "1"))})[0]
	measured := scratch("latency", 1)
	compacted := data{topic: "compacted", partitions: 1,
		configs: with(kept, "cleanup.policy", "compact", "segment.ms", "2000", "flush.ms", "1000")}
	s.check(r.prepare(s.ctx, measured))
	s.check(r.prepare(s.ctx, compacted))

	t := timetable{topic: measured.topic, start: time.Now().Add(time.Second), beats: int64(windows) * windowBeats,
		records: topRate / int(time.Second/beat)}
	set, err := batch(t.records, latencyValueBytes, base, record.None)
	s.check(err)
	ctx, stop := context.WithCancelCause(s.ctx)
	defer stop(nil)
	go func() { stop(churn(ctx, r.addr, compacted.topic)) }()
	var latencies []time.Duration
	var load errgroup.Group
	load.Go(func() (err error) {
		if latencies, err = t.run(ctx, r.addr, []record.Batch{set}); err != nil {
			stop(err)
		}
		return err
	})
	readings := s.readEachWindow(ctx, t, r, admin)
	s.check(load.Wait())
	fmt.Print("\n", windowTable(readings, latencies), s.backgroundWork(r, admin))
}

// readEachWindow takes a reading at the beginning of the timetable and after each window.
func (s *session) readEachWindow(ctx context.Context, t timetable, r *rig, admin string) (readings []reading) {
	for s.step = 0; s.step <= s.steps; s.step++ {
		pause(ctx, time.Until(t.due(int64(s.step)*windowBeats)))
		s.check(context.Cause(ctx))
		_, stolen, err := unusedTime()
		s.check(err)
		cpu, err := cpuTime(r.process.PID())
		s.check(err)
		metric := s.metrics(admin)
		within := func(bound string) int64 { return metric(`request_seconds_bucket{api="Produce",le="` + bound + `"}`) }
		all := within("+Inf")
		readings = append(readings, reading{stolen, cpu, all - within("0.0256"), all - within("0.1024")})
		if s.done = time.Duration(s.step) * windowLength; s.done%time.Minute == 0 {
			s.say("%d produce requests so far", all)
		}
	}
	return readings
}

// churn overwrites the keys of a compacted topic and changes its config, until ctx ends or a request fails.
func churn(ctx context.Context, addr, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic))
	if err != nil {
		return err
	}
	defer client.Close()
	value := make([]byte, latencyValueBytes)
	for i := 0; err == nil; i++ {
		pause(ctx, 10*time.Millisecond)
		err = client.ProduceSync(ctx, kgo.KeySliceRecord([]byte{byte(i)}, value)).FirstErr()
		if err == nil && i%100 == 0 {
			change := kadm.AlterConfig{Name: "delete.retention.ms", Value: new(strconv.Itoa(i))}
			_, err = kadm.NewClient(client).AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)
		}
	}
	return err
}

// metrics reads the broker's metrics and returns a function that looks one up.
func (s *session) metrics(admin string) func(name string) int64 {
	samples := scraper.Get(s.b, admin).Samples
	return func(name string) int64 {
		value, ok := samples["tidemark_"+name]
		if !ok {
			s.b.Errorf("no metric %s", name)
		}
		return int64(value)
	}
}

// backgroundWork says what the broker did beside the measured load.
func (s *session) backgroundWork(r *rig, admin string) string {
	snapshots, err := filepath.Glob(filepath.Join(r.dir, layout.MetadataDir, "*.checkpoint"))
	s.check(err)
	metric := s.metrics(admin)
	return fmt.Sprintf("\nThe broker deleted %d segments, compacted %d, flushed %d times and kept %s of the metadata.\n",
		metric("segments_deleted_total"), metric("segments_compacted_total"), metric("flushes_total"),
		count(len(snapshots), "snapshot"))
}
