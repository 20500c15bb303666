//go:build linux && oracle

package overload

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
)

const probeInterval = 100 * time.Millisecond

// probe is a producer that is connected to the target before the load, and writes one small record at a time.
type probe struct {
	client *kgo.Client
	topic  string
	acks   *ackLog
}

func connectProbe(t *testing.T, r *run) *probe {
	p := &probe{topic: r.topic + "-probe", acks: r.acks}
	r.createTopic(t, p.topic, 1, r.brokersFrom(r.target))
	p.client = r.newClient(t.Context(), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	t.Cleanup(p.client.Close)
	must.Succeed(t, p.acks.writeSmall(t.Context(), p.client, p.topic, 0))
	return p
}

// start writes until stop is called. A write that is pending then counts with the time that it has taken so far.
func (p *probe) start(ctx context.Context) (stop func() (median, longest time.Duration)) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan []time.Duration, 1)
	go func() {
		var latencies []time.Duration
		for len(latencies) == 0 || sleep(ctx, probeInterval) {
			began := time.Now()
			_ = p.acks.writeSmall(ctx, p.client, p.topic, 0) // fails only if the probe is stopped
			latencies = append(latencies, time.Since(began))
		}
		done <- latencies
	}()
	return func() (median, longest time.Duration) {
		cancel()
		latencies := <-done
		slices.Sort(latencies)
		return latencies[len(latencies)/2], latencies[len(latencies)-1]
	}
}
