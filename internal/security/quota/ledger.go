package quota

import (
	"container/list"
	"crypto/sha256"
	"fmt"
	"sync"
)

const (
	// maxAccounts limits the accounts of one kind, because clients choose their ids. Above it, the account that has
	// been unused longest is dropped. That can spare a client a wait, but never causes one.
	maxAccounts = 10_000
	// expiryMs is how long an unused account is kept.
	expiryMs = 3_600_000
	// maxName is the length of the longest name that is stored in full.
	maxName = 128
)

// ledger holds the usage of all accounts of one kind. Times are in milliseconds.
type ledger struct {
	windows Windows
	now     func() int64

	mu      sync.Mutex
	byOwner map[Client]*list.Element
	recent  list.List // of *usage, most recently used first
}

// usage holds the counts of one account.
type usage struct {
	owner   Client
	used    int64 // the expiry counts from here
	rate    Rate
	savings savings // only with Fetch
	bucket  bucket  // only with Mutation
}

// update calls f under the lock, with the usage of an owner and the current time.
func (l *ledger) update(owner Client, f func(u *usage, now int64)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for l.recent.Len() > 0 && now-l.recent.Back().Value.(*usage).used > expiryMs {
		l.dropOldest()
	}
	e := l.byOwner[owner]
	if e == nil {
		e = l.open(owner)
	}
	l.recent.MoveToFront(e)
	u := e.Value.(*usage)
	u.used = max(u.used, now)
	f(u, now)
}

func (l *ledger) open(owner Client) *list.Element {
	if l.byOwner == nil {
		l.byOwner = map[Client]*list.Element{}
	}
	if l.recent.Len() >= maxAccounts {
		l.dropOldest()
	}
	e := l.recent.PushFront(&usage{owner: owner})
	l.byOwner[owner] = e
	return e
}

func (l *ledger) dropOldest() { delete(l.byOwner, l.recent.Remove(l.recent.Back()).(*usage).owner) }

func (l *ledger) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byOwner = nil
	l.recent.Init()
}

// shortened replaces the end of long names with a hash. A client id can have 32 KiB.
func (c Client) shortened() Client { return Client{shorten(c.User), shorten(c.ID)} }

func shorten(name string) string {
	if len(name) <= maxName {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s...%x", name[:maxName-32], sum[:16]) // longer than maxName, so it equals no full name
}
