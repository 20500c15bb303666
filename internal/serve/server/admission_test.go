package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/eventually"
)

// hold makes all work wait in a queue, as in an overload, until release is called.
func hold(q *admissionQueue) (release func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	slots := q.freeSlots
	q.freeSlots = 0
	q.waiting = append(q.waiting, new(admissionWaiter))
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.waiting = q.waiting[1:]
		for range slots {
			q.passSlot()
		}
	}
}

// awaitWaiters waits until n goroutines wait in a queue that is held.
func awaitWaiters(t *testing.T, q *admissionQueue, n int) {
	t.Helper()
	eventually.True(t, "the waiters", func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		return len(q.waiting) == n+1
	})
}

// slowPoller is a clock that advances only during a poll.
type slowPoller struct {
	now   time.Time
	delay time.Duration
	polls int
}

func (p *slowPoller) wait() {
	p.now = p.now.Add(p.delay)
	p.polls++
}

func (*slowPoller) close() {}

func queueWithSlowPoller() (*admissionQueue, *slowPoller) {
	p := &slowPoller{now: time.Unix(0, 0)}
	o := &Options{Now: func() time.Time { return p.now }, Metrics: noMetrics{}}
	q := newAdmissionQueue(o, 1, minTimeSlice, maxTimeSlice)
	q.poller = p
	return q, p
}

// nextSlice ends the current slice, and returns the length of the one after a poll that takes delay.
func nextSlice(q *admissionQueue, p *slowPoller, delay time.Duration) time.Duration {
	p.now = p.now.Add(maxTimeSlice)
	p.delay = delay
	slice, _ := q.admit(applicant{}, p.now)
	return slice
}

func TestOnePollPerTimeSlice(t *testing.T) {
	q, p := queueWithSlowPoller()
	for range 40 {
		q.admit(applicant{}, p.now)
		p.now = p.now.Add(minTimeSlice / 10)
	}
	if p.polls != 4 {
		t.Errorf("%d polls in four time slices", p.polls)
	}
}

func TestIdleNodeDoesNotPoll(t *testing.T) {
	const requests = 100
	q, p := queueWithSlowPoller()
	for range requests {
		time.Sleep(time.Microsecond) // lets the goroutines of the runtime and of earlier tests finish
		p.now = p.now.Add(time.Second)
		q.admit(applicant{justWoken: true}, p.now)
	}
	if p.polls > requests/10 {
		t.Errorf("%d of %d requests waited for a poll", p.polls, requests)
	}
}

func TestTimeSliceStaysShortAfterOnePause(t *testing.T) {
	q, p := queueWithSlowPoller()
	for _, delay := range []time.Duration{0, time.Second, 0, time.Second} {
		if got := nextSlice(q, p, delay); got != minTimeSlice {
			t.Errorf("after a poll delay of %v, the time slice is %v, want %v", delay, got, minTimeSlice)
		}
	}
}

func TestTimeSliceGrowsWhenPollsAreLate(t *testing.T) {
	q, p := queueWithSlowPoller()
	for delay, want := range map[time.Duration]time.Duration{
		0: minTimeSlice, 10 * time.Millisecond: 5 * time.Millisecond, time.Minute: maxTimeSlice,
	} {
		nextSlice(q, p, delay)
		if got := nextSlice(q, p, delay); got != want {
			t.Errorf("after a poll delay of %v, the time slice is %v, want %v", delay, got, want)
		}
	}
}

func TestHandshakesYieldToBacklogOfRequests(t *testing.T) {
	for name, test := range map[string]struct {
		requestHasWaited time.Duration
		handshake        namedClient
		wantPolls        int
	}{
		"a short wait":           {backlogAge / 2, 'A', 1},
		"a backlog":              {backlogAge, 'A', maxYieldedSlices},
		"a client that has left": {backlogAge, 'a', 1},
	} {
		p := &slowPoller{now: time.Unix(0, 0)}
		queues := newListenerQueues(&Options{Now: func() time.Time { return p.now }, Metrics: noMetrics{}})
		queues.requests[heavy].waiting = []*admissionWaiter{{since: p.now.Add(-test.requestHasWaited)}}
		q := queues.handshakes
		q.poller = p
		release := hold(q)
		admitted := make(chan bool)
		go func() {
			_, ok := q.admit(applicant{client: test.handshake}, p.now)
			admitted <- ok
		}()
		awaitWaiters(t, q, 1)
		release()
		if ok := <-admitted; ok == test.handshake.hasLeft(0) || p.polls != test.wantPolls {
			t.Errorf("%s: admitted is %v after %d polls, want %d polls", name, ok, p.polls, test.wantPolls)
		}
	}
}

// namedClient has left if its name is in lower case.
type namedClient byte

func (c namedClient) hasLeft(time.Duration) bool { return c >= 'a' }

func TestOrderOfWaiters(t *testing.T) {
	const continuation = '.'
	many := strings.Repeat("N", newestTurnsPerDeparture)
	for arrivals, want := range map[string]string{
		"ABCD":        "ABCD",
		"abc":         "abc",
		"abCDE":       "abEDC",
		"a.BC":        "a.CB",
		"aBCD" + many: "a" + many + "BCD",
	} {
		q, clock := queueWithSlowPoller()
		names := map[*admissionWaiter]byte{}
		for _, name := range []byte(arrivals) {
			w := &admissionWaiter{since: clock.now}
			if name != continuation {
				w.client = namedClient(name)
			}
			names[w] = name
			q.waiting = append(q.waiting, w)
		}
		var got []byte
		for len(q.waiting) > 0 {
			w := q.nextWaiter()
			got = append(got, names[w])
			if w.left != namedClient(names[w]).hasLeft(0) {
				t.Errorf("%s: %c is dropped: %v", arrivals, names[w], w.left)
			}
		}
		if string(got) != want {
			t.Errorf("%s are served as %s, want %s", arrivals, got, want)
		}
	}
}

// clientWithTimeout leaves when it has waited that long.
type clientWithTimeout time.Duration

func (c clientWithTimeout) hasLeft(waited time.Duration) bool { return waited >= time.Duration(c) }

// Each client sends its next request as soon as it has a response or is dropped, and the node serves 90 per second.
func TestPatientClientsAreNotStarved(t *testing.T) {
	const impatient, patient = clientWithTimeout(3 * time.Second), clientWithTimeout(30 * time.Second)
	q, clock := queueWithSlowPoller()
	join := func(c waitingClient) {
		q.waiting = append(q.waiting, &admissionWaiter{applicant: applicant{client: c}, since: clock.now})
	}
	for range 400 {
		join(impatient)
		join(patient)
	}
	var longest time.Duration
	for end := clock.now.Add(2 * time.Minute); clock.now.Before(end); {
		w := q.nextWaiter()
		if w.client == patient {
			longest = max(longest, clock.now.Sub(w.since))
		}
		if !w.left {
			clock.now = clock.now.Add(time.Second / 90)
		}
		join(w.client)
	}
	if longest > 2*overdueAge {
		t.Errorf("a patient client has waited for %v", longest)
	}
}

// Ten requests arrive for each one that the node serves. Those that it serves must not be about to time out.
func TestNewestGoFirstIfAllTimeoutsAreLong(t *testing.T) {
	const timeout = 30 * time.Second
	q, clock := queueWithSlowPoller()
	start := clock.now
	served, stale := 0, 0
	for clock.now.Sub(start) < 3*timeout {
		for range 10 {
			clock.now = clock.now.Add(time.Millisecond)
			q.waiting = append(q.waiting,
				&admissionWaiter{applicant: applicant{client: clientWithTimeout(timeout)}, since: clock.now})
		}
		w := q.nextWaiter()
		for w.left {
			w = q.nextWaiter()
		}
		if clock.now.Sub(start) > 2*timeout {
			served++
			if clock.now.Sub(w.since) > timeout-time.Second {
				stale++
			}
		}
	}
	if stale > served/10 {
		t.Errorf("%d of %d requests were served in their last second", stale, served)
	}
}

func TestDemandOfConnection(t *testing.T) {
	type step struct {
		used  time.Duration // in the previous turn
		idle  bool
		bytes int64
	}
	short, long := step{used: minTimeSlice / 2, idle: true}, step{used: time.Second, idle: true}
	backlog, large := step{used: minTimeSlice / 2}, step{idle: true, bytes: smallFrame + 1}
	for name, test := range map[string]struct {
		steps []step
		want  []demand
	}{
		"short requests": {[]step{short, short}, []demand{light, light}},
		"a few pauses":   {[]step{long, long, short, long}, []demand{light, light, light, light}},
		"long requests":  {[]step{long, long, long, short}, []demand{light, light, heavy, light}},
		"a backlog":      {[]step{backlog, backlog, short}, []demand{bursting, heavy, light}},
		"a large frame":  {[]step{short, large, short}, []demand{light, heavy, light}},
	} {
		var current turn
		var got []demand
		for _, s := range test.steps {
			current.lastUsed = current.start.Add(s.used)
			current.finish(s.idle, s.bytes)
			got = append(got, current.demand)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the demands are %v, want %v", name, got, test.want)
		}
	}
}
