//go:build linux && oracle

package overload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	peakTime     = 8 * time.Second
	peakInFlight = 16
	// clientTimeout is short, so that the queues reach their final length early in the load.
	clientTimeout = 5 * time.Second
)

// prepareTenfoldConnections offers new connections, each of which logs in and writes one small record.
func prepareTenfoldConnections(t *testing.T, r *run) load {
	return newWriter(t, r, smallValue, false).tenfold
}

// prepareTenfoldProduce offers large batches from a pool of connected clients. If all are busy, a new one connects.
func prepareTenfoldProduce(t *testing.T, r *run) load {
	return newPooledWriter(t, r, backlogProducers).tenfold
}

// newPooledWriter returns a writer of large batches that has some connected clients.
func newPooledWriter(t *testing.T, r *run, clients int) *writer {
	w := newWriter(t, r, largeValue, true)
	small := newWriter(t, r, smallValue, true)
	pool := connectFleet(t, clients, func(int) (*kgo.Client, error) {
		client := w.newTargetClient()
		if !small.send(t.Context(), client) {
			return client, errors.New("a producer could not write its first record")
		}
		return client, nil
	})
	for _, client := range pool {
		w.idle <- client
	}
	return w
}

// tenfold finds the peak rate, and offers ten times as much for the rest of the load.
func (w *writer) tenfold(ctx context.Context) (outcome, error) {
	defer w.close()
	peak := w.closedLoop(ctx, peakInFlight, peakTime)
	if deadline, _ := ctx.Deadline(); peak == 0 || time.Until(deadline) < 2*clientTimeout {
		return outcome{}, errors.New("the node is too slow to measure its peak rate")
	}
	o := w.openLoop(ctx, 10*peak)
	o.Peak = peak
	return o, nil
}

// openLoop starts requests at a fixed rate until ctx ends, however many are pending. It does not count the successes
// during the first timeout, when even a node that is about to collapse still serves its clients in time.
func (w *writer) openLoop(ctx context.Context, rate float64) outcome {
	began := time.Now()
	var served atomic.Int64
	var requests sync.WaitGroup
	pending := make(chan struct{}, maxClients)
	offered := 0
	for sleep(ctx, time.Millisecond) {
		for float64(offered) < rate*time.Since(began).Seconds() && len(pending) < cap(pending) {
			offered++
			pending <- struct{}{}
			requests.Go(func() {
				defer func() { <-pending }()
				ctx, cancel := context.WithTimeout(ctx, clientTimeout)
				defer cancel()
				if w.write(ctx) && time.Since(began) > clientTimeout {
					served.Add(1)
				}
			})
		}
	}
	length := time.Since(began)
	requests.Wait()
	return outcome{Work: int(served.Load()), Offered: float64(offered) / length.Seconds(),
		Served: float64(served.Load()) / (length - clientTimeout).Seconds()}
}
