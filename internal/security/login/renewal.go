package login

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"tidemark/internal/base/await"
)

// If the nodes use OAuth or Kerberos, each needs the identity provider or the KDC at startup. It also needs the KDC
// whenever a new host joins the cluster. A node renews its credentials when they are rejected, or after 80% of their
// lifetime, so it tolerates an outage of the provider for the remaining 20%. sasl.login.refresh.window.factor and
// sasl.kerberos.ticket.renew.window.factor change that fraction, up to 0.9.

// Intervals between requests to an identity provider or a KDC.
const (
	minRenewalInterval = time.Second
	maxRetryBackoff    = time.Minute
	rejectionInterval  = 10 * time.Second // minimum time between renewals triggered by rejected logins
	warningInterval    = 10 * time.Minute
)

// credential is a token or a ticket.
type credential[T any] struct {
	value   T
	expires time.Time
}

// credentialCache holds a node's credentials by name, and renews each on a dedicated goroutine. A login waits only if
// its credential is missing or has expired.
type credentialCache[T any] struct {
	life   context.Context // ends the renewals
	log    *slog.Logger
	now    func() time.Time
	window float64 // fraction of a credential's remaining lifetime after which it is renewed
	fetch  func(ctx context.Context, name string) (credential[T], error)

	mu       sync.Mutex // never held during a fetch
	entries  map[string]*cacheEntry[T]
	expected map[string]bool // see expect
}

// cacheEntry is the state of one credential.
type cacheEntry[T any] struct {
	credential[T]
	due     time.Time     // when to fetch next
	wake    await.Signal  // raised when the renewal time changes
	attempt chan struct{} // closed when the running or next fetch has ended
	used    bool          // set by get; cleared when a fetch succeeds or leaves the credential expired

	fetched time.Time     // when the last fetch ended
	warned  time.Time     // when a failure was last logged; zero after a success
	err     error         // error from the last fetch
	backoff time.Duration // 0 after a success
}

// entry returns the entry for name, creating it and starting its renewal goroutine if needed. The caller holds mu.
func (cc *credentialCache[T]) entry(name string) *cacheEntry[T] {
	if cc.entries == nil {
		cc.entries = map[string]*cacheEntry[T]{}
	}
	if cc.entries[name] == nil {
		cc.entries[name] = &cacheEntry[T]{wake: await.NewSignal(), attempt: make(chan struct{})}
		go cc.keep(name, cc.entries[name])
	}
	return cc.entries[name]
}

// put stores a credential that the caller has just fetched.
func (cc *credentialCache[T]) put(name string, c credential[T]) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	cc.record(name, cc.entry(name), c, nil)
}

// expect sets the credentials that are renewed even while no login uses them.
func (cc *credentialCache[T]) expect(names ...string) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	cc.expected = map[string]bool{}
	for _, name := range names {
		cc.expected[name] = true
		cc.entry(name)
	}
}

// rejected schedules an early renewal of a credential.
func (cc *credentialCache[T]) rejected(name string) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if e := cc.entries[name]; e != nil {
		e.dueBy(e.fetched.Add(rejectionInterval))
	}
}

// dueBy makes sure that the next fetch is due no later than latest.
func (e *cacheEntry[T]) dueBy(latest time.Time) {
	if latest.Before(e.due) {
		e.due = latest
		e.wake.Raise()
	}
}

// get returns a credential. If it is missing or has expired, get waits for the result of one fetch, without the lock.
func (cc *credentialCache[T]) get(ctx context.Context, name string) (value T, err error) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	e := cc.entry(name)
	e.used = true
	if cc.now().Before(e.expires) {
		return e.value, nil
	}
	e.dueBy(cc.now())
	attempt := e.attempt
	cc.mu.Unlock()
	select {
	case <-attempt:
	case <-ctx.Done():
		err = ctx.Err()
	case <-cc.life.Done():
		err = cc.life.Err()
	}
	cc.mu.Lock()
	if err == nil {
		value, err = e.value, e.err
	}
	return value, err
}

// keep renews one credential until it is no longer wanted or cc.life ends.
func (cc *credentialCache[T]) keep(name string, e *cacheEntry[T]) {
	for cc.life.Err() == nil {
		switch pause, wanted := cc.next(name, e); {
		case !wanted:
			return
		case pause > 0:
			e.wake.Wait(cc.life, pause)
		default:
			c, err := cc.fetch(cc.life, name)
			cc.mu.Lock()
			cc.record(name, e, c, err)
			cc.mu.Unlock()
		}
	}
}

// next returns the time until a renewal. It drops a credential that is due but neither expected nor in use.
func (cc *credentialCache[T]) next(name string, e *cacheEntry[T]) (pause time.Duration, wanted bool) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	pause = e.due.Sub(cc.now())
	if wanted = pause > 0 || e.used || cc.expected[name]; !wanted {
		delete(cc.entries, name)
	}
	return pause, wanted
}

var errExpired = errors.New("the new credential has already expired, or has no expiry time")

// record stores the result of a fetch and schedules the next one. The caller holds mu.
//
// After a success, the next fetch is due when cc.window of the lifetime has passed. A credential that has already
// expired counts as a failure. After a failure, the delay grows exponentially, but stays within a quarter of the time
// that the old credential has left, so that several retries fit before it expires.
func (cc *credentialCache[T]) record(name string, e *cacheEntry[T], c credential[T], err error) {
	now := cc.now()
	e.fetched = now
	e.err = err
	close(e.attempt)
	e.attempt = make(chan struct{})
	if err == nil && (now.Before(c.expires) || !now.Before(e.expires)) { // the peer may accept an expired one
		e.credential = c
	}
	if err == nil && now.Before(c.expires) {
		if e.backoff > 0 {
			cc.log.Info("renewed the inter-node credential", "credential", name, "expires", e.expires)
		}
		e.backoff = 0
		e.warned = time.Time{}
		e.used = false
		e.due = now.Add(max(time.Duration(float64(c.expires.Sub(now))*cc.window), minRenewalInterval))
		return
	}
	e.backoff = await.Backoff{Min: minRenewalInterval, Max: maxRetryBackoff}.Next(e.backoff)
	left := max(e.expires.Sub(now), 0)
	if left > 0 {
		e.backoff = min(e.backoff, max(left/4, minRenewalInterval))
	} else {
		e.used = false
	}
	e.due = now.Add(e.backoff)
	if now.Sub(e.warned) >= warningInterval && cc.life.Err() == nil {
		e.warned = now
		cc.log.Warn("cannot renew the inter-node credential; retrying, but authentication will fail once the old one expires",
			"credential", name, "time_left", left.Round(time.Second), "error", cmp.Or(err, errExpired))
	}
}
