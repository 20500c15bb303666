package server

import (
	"context"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/kafka/protocol"
)

// A quiet client's request arrives while another connection has a backlog, and there is only one thread. On the
// server's clock, each request uses up a time slice.
func TestQuietConnectionOvertakesBacklog(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	waits := make([]int64, 21) // the operating system can delay a thread in any single round
	for i := range waits {
		waits[i] = requestsBeforeQuietOne(t)
	}
	if slices.Sort(waits); waits[len(waits)/2] > 3 {
		t.Errorf("the quiet client waited for this many requests of the busy one: %v", waits)
	}
}

func requestsBeforeQuietOne(t *testing.T) int64 {
	const backlog, arrivesAt = 100, 10
	var handled, handledBeforeQuiet atomic.Int64
	var quiet atomic.Pointer[client]
	epoch := time.Now()
	s := start(t, func(ctx context.Context, r *protocol.Request, reply func(protocol.Response)) {
		if string(r.Body) == "quiet" {
			handledBeforeQuiet.Store(handled.Load())
		} else if handled.Add(1) == arrivesAt {
			quiet.Load().send(request(2, []byte("quiet")...))
		}
		echo(ctx, r, reply)
	}, func(o *Options) {
		o.Now = func() time.Time { return epoch.Add(time.Duration(handled.Load()) * 2 * minTimeSlice) }
	})
	quiet.Store(s.dial(t))
	quiet.Load().expect(1, "quiet")

	var requests []byte
	for i := range int32(backlog) {
		requests = append(requests, request(i)...)
	}
	busy := s.dial(t)
	busy.send(requests)
	for range backlog {
		busy.receive()
	}
	quiet.Load().receive()
	return handledBeforeQuiet.Load() - arrivesAt
}

func TestTimeSliceStaysShortAfterOnePause(t *testing.T) {
	q := newYieldQueue()
	defer q.close()
	var now time.Time
	for _, delay := range []time.Duration{0, time.Second, 0, time.Second} {
		for range cap(q) { // a pause delays every slot
			end := q.yield(func() time.Time { now = now.Add(delay); return now })
			if got := end.Sub(now); got != minTimeSlice {
				t.Errorf("after a poll delay of %v, the time slice is %v, want %v", delay, got, minTimeSlice)
			}
		}
	}
}

func TestTimeSliceGrowsWhenPollsAreLate(t *testing.T) {
	q := newYieldQueue()
	defer q.close()
	for delay, want := range map[time.Duration]time.Duration{
		0: minTimeSlice, 10 * time.Millisecond: 5 * time.Millisecond, time.Minute: maxTimeSlice,
	} {
		var now time.Time
		var end time.Time
		for range cap(q) + 1 { // the first slot waits twice
			end = q.yield(func() time.Time { now = now.Add(delay); return now })
		}
		if got := end.Sub(now); got != want {
			t.Errorf("after a poll delay of %v, the time slice is %v, want %v", delay, got, want)
		}
	}
}
