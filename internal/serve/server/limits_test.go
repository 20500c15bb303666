package server

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"testing"
	"time"

	"tidemark/internal/security/quota"
)

// limitsAt returns limits with a clock that only advance moves.
func limitsAt(bounds Limits) (l *connectionQuotas, advance func(time.Duration)) {
	now := time.Unix(1_700_000_000, 0)
	o := Options{Now: func() time.Time { return now }, Limits: bounds, Windows: defaultWindows}
	return newConnectionQuotas(&o), func(d time.Duration) { now = now.Add(d) }
}

var client1, client2 = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")

// arrivals returns how many of n simultaneous connections are not delayed.
func arrivals(l *connectionQuotas, listener string, n int) (prompt int) {
	for range n {
		if l.arrive(listener) == 0 {
			prompt++
		}
	}
	return prompt
}

// Measured with Kafka: at 2 connections a second, a burst of 20 passes, because 10 windows count as elapsed. Each
// further connection waits at most a second.
func TestCreationRate(t *testing.T) {
	for _, c := range []struct {
		name     string
		bounds   Limits
		listener string
		prompt   int
	}{
		{"no bound", Limits{}, "A", 30},
		{"of the broker", Limits{CreationRate: 2}, "A", 20},
		{"of the listener", Limits{CreationRate: 1000, CreationRates: map[string]int{"A": 2}}, "A", 20},
		{"of another listener", Limits{CreationRates: map[string]int{"B": 2}}, "A", 30},
		{"protected from the broker's", Limits{CreationRate: 2, Protected: "A"}, "A", 30},
		{"protected, but with its own", Limits{CreationRates: map[string]int{"A": 2}, Protected: "A"}, "A", 20},
		{"zero", Limits{CreationRate: -1}, "A", 0},
	} {
		l, advance := limitsAt(c.bounds)
		if got := arrivals(l, c.listener, 30); got != c.prompt {
			t.Errorf("%s: %d connections at once, want %d", c.name, got, c.prompt)
		}
		if c.prompt == 20 {
			if wait := l.arrive(c.listener); wait != time.Second {
				t.Errorf("%s: a wait of %v", c.name, wait)
			}
		}
		advance(time.Minute)
		if got := arrivals(l, c.listener, 30); got != c.prompt {
			t.Errorf("%s: %d connections after a pause, want %d", c.name, got, c.prompt)
		}
	}
}

// Connections count even if they arrived before the rate was set.
func TestCreationRateChanges(t *testing.T) {
	l, _ := limitsAt(Limits{})
	arrivals(l, "A", 30)
	l.set(Limits{CreationRate: 2})
	if l.arrive("A") == 0 {
		t.Error("no delay after a burst")
	}
	l.set(Limits{CreationRate: 1000})
	if wait := l.arrive("A"); wait != 0 {
		t.Errorf("delayed for %v below the rate", wait)
	}
}

func TestCreationRateOfAddress(t *testing.T) {
	l, advance := limitsAt(Limits{IPCreationRate: 1, IPCreationRates: map[netip.Addr]int{client2: 100}})
	admitted := func(ip netip.Addr, n int) (ok int) {
		for range n {
			l.arrive("A")
			err := l.admit(context.Background(), "A", ip)
			var fast *tooFastError
			if err == nil {
				ok++
			} else if !errors.As(err, &fast) || fast.delay != time.Second {
				t.Fatalf("%s: %v", ip, err)
			}
		}
		return ok
	}
	if a, b := admitted(client1, 15), admitted(client2, 15); a != 10 || b != 15 {
		t.Errorf("%d and %d of 15 connections are admitted, want 10 and 15", a, b)
	}
	if l.total != 25 {
		t.Errorf("%d connections are counted, want 25", l.total)
	}
	// Rejected connections do not count towards the broker's rate, so 25 of a burst of 30 are used.
	l.set(Limits{CreationRate: 3})
	if got := arrivals(l, "A", 10); got != 5 {
		t.Errorf("%d connections more at once, want 5", got)
	}
	advance(time.Minute)
	l.set(Limits{IPCreationRate: 1})
	if got := admitted(client1, 15); got != 10 || len(l.ipRates) != 1 {
		t.Errorf("%d connections after a pause, %d addresses known; want 10 and 1", got, len(l.ipRates))
	}
}

// sleeper is a Sleep that records its durations and blocks until the test releases it.
type sleeper struct {
	mu    sync.Mutex
	slept []time.Duration
	goOn  chan struct{}
}

func (s *sleeper) sleep(ctx context.Context, d time.Duration) {
	s.mu.Lock()
	s.slept = append(s.slept, d)
	s.mu.Unlock()
	select {
	case <-s.goOn:
	case <-ctx.Done():
	}
}

// A connection above the rate is delayed, and so are the connections after it.
func TestDelayedConnection(t *testing.T) {
	z := &sleeper{goOn: make(chan struct{})}
	began := time.Now()
	s := start(t, echo, func(o *Options) {
		o.Limits.CreationRate, o.Sleep, o.Now = 1, z.sleep, func() time.Time { return began }
		o.Windows = quota.Windows{Num: 2, Size: time.Second}
	})
	s.dial(t).expect(1, "at once")
	second := s.dial(t)
	second.send(request(2, 'b'))
	s.await(t, "delay", func() bool { return s.delayed == 1 && s.opened == 1 })
	z.goOn <- struct{}{}
	if _, body := second.receive(); string(body) != "b" {
		t.Fatalf("got %q", body)
	}
	z.mu.Lock()
	if len(z.slept) != 1 || z.slept[0] != time.Second {
		t.Errorf("slept for %v, want a second", z.slept)
	}
	z.mu.Unlock()
	s.dial(t) // still delayed when the server closes
}

// A connection above the rate of its address is closed after the delay.
func TestRejectedLater(t *testing.T) {
	z := &sleeper{goOn: make(chan struct{})}
	s := start(t, echo, func(o *Options) {
		o.Limits.IPCreationRate, o.Sleep = -1, z.sleep
	})
	rejected := s.dial(t)
	s.await(t, "refusal", func() bool { return s.rejected == 1 })
	s.SetLimits(Limits{})
	s.dial(t).expect(1, "nobody else waits")
	z.goOn <- struct{}{}
	rejected.ended()
	s.SetLimits(Limits{IPCreationRate: -1})
	s.dial(t) // still waiting for its rejection when the server closes
}

// sentSignal reports each response after the server has recorded the use of its connection.
type sentSignal struct {
	Metrics
	sent chan struct{}
}

func (s sentSignal) ResponseSent(int16, int64, Timing) { s.sent <- struct{}{} }

// Lowering the limit closes the least recently used connections, except on the protected listener.
func TestSurplusIsClosed(t *testing.T) {
	sent := make(chan struct{}, 100)
	s := start(t, echo, func(o *Options) { o.Metrics = sentSignal{o.Metrics, sent} })
	var conns []*client
	for i := range 5 {
		c := s.dial(t)
		c.expect(int32(i), "hello")
		<-sent
		conns = append(conns, c)
	}
	conns[0].expect(7, "used again")
	s.SetLimits(Limits{MaxConnections: 2})
	for _, c := range conns[1:4] {
		c.ended()
	}
	s.await(t, "three ends", func() bool { return len(s.closed) == 3 && s.closed[2] == SurplusConnection })
	conns[0].expect(8, "still there")
	conns[4].expect(8, "still there")
	s.SetLimits(Limits{MaxConnections: 1, Protected: "PLAINTEXT"})
	s.dial(t).expect(9, "not held up")
	conns[0].expect(10, "not closed for others")
	conns[4].expect(10, "not closed for others")
}
