//go:build oracle

package bench

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/layout"
	"tidemark/test/proc"
)

var lengthFlag = flag.Duration("length", time.Hour, "how long make bench-hour runs")

// hourWindow is the time for which quantiles are taken. The client keeps all latencies of a window in memory.
const hourWindow = 20 * time.Second

// BenchmarkHour measures Tidemark's latencies at the top rate while every kind of background work runs.
//
//	make bench-hour
func BenchmarkHour(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(clientGCPercent))
	window := min(hourWindow, *lengthFlag)
	s := &session{b: b, ctx: interrupt(), began: time.Now(), planned: *lengthFlag, steps: int(*lengthFlag / window)}
	admin := loopback(proc.FreePorts(b, 1)[0])
	r := s.startAll([]contender{tidemarkAt("Tidemark", proc.Tidemark(b), with(quickRetention,
		"tidemark.admin.listener", admin, "log.cleaner.backoff.ms", "3000", "log.flush.scheduler.interval.ms", "1000",
		"metadata.log.max.record.bytes.between.snapshots", "1"))})[0]
	l := endToEnd("the hour", scratch("latency", 1), topRate, latencyValueBytes)
	compacted := data{topic: "compacted", partitions: 1,
		configs: with(kept, "cleanup.policy", "compact", "segment.ms", "2000", "flush.ms", "1000")}
	s.check(r.prepare(s.ctx, l.data))
	s.check(r.prepare(s.ctx, compacted))
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	churned := make(chan error, 1)
	go func() { churned <- churn(ctx, r.addr, compacted.topic) }()
	var windows []figures
	for s.step < s.steps {
		f := s.turn(r, l, window)
		windows, s.step, s.done = append(windows, f), s.step+1, s.done+window
		s.say("p99 %s ms, p99.9 %s ms", number(f["p99Millis"]), number(f["p999Millis"]))
		if len(churned) > 0 {
			s.check(<-churned)
		}
	}
	s.publish("hour", strings.Replace(command(), "bench-kafka", "bench-hour", 1),
		latencyHead+latencyRow(topRate, r.name, windows)+
			fmt.Sprintf("\nMedians of %s of %v, with the lowest and highest.\n", count(len(windows), "window"), window)+
			s.brokersAccount(r, admin))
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

// brokersAccount describes the background work that ran, and the slow produce requests by the broker's own clock.
func (s *session) brokersAccount(r *rig, admin string) string {
	response, err := http.Get("http://" + admin + "/metrics")
	s.check(err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	s.check(err)
	metric := func(name string) (n int64) {
		_, rest, _ := strings.Cut(string(page), "\ntidemark_"+name+" ")
		if _, err := fmt.Sscan(rest, &n); err != nil {
			s.b.Errorf("metric %s: %v", name, err)
		}
		return n
	}
	within := func(bound string) int64 { return metric(`request_seconds_bucket{api="Produce",le="` + bound + `"}`) }
	snapshots, err := filepath.Glob(filepath.Join(r.dir, layout.MetadataFolder, "*.checkpoint"))
	s.check(err)
	all := within("+Inf")
	return fmt.Sprintf("Of %d produce requests, %d took more than 25.6 ms inside the broker and %d more than 102.4 ms.\n"+
		"The broker deleted %d segments, compacted %d, flushed %d times and kept %s of the metadata.\n",
		all, all-within("0.0256"), all-within("0.1024"), metric("segments_deleted_total"),
		metric("segments_compacted_total"), metric("flushes_total"), count(len(snapshots), "snapshot"))
}
