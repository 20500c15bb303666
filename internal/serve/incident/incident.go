// Package incident remembers recent requests that were rejected or throttled, because they leave no trace in a log
// directory. Its memory is bounded, and it never records a request that succeeds normally.
package incident

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
)

// Kind says what happened to a request.
type Kind int

// The kinds of incidents. Their numbers are sent between nodes, so add new ones at the end.
const (
	Denied             Kind = iota // the authorizer denied Operation on Resource
	Throttled                      // the client exceeded Quota
	Oversized                      // the first batch exceeded the limit of a fetch, and was sent whole
	Truncated                      // like Oversized, but the Fetch version required truncating it
	NoAssignor                     // the group in Resource shares none of Assignors
	UnknownAssignor                // the broker does not have the assignor in Assignors
	WriteDenied                    // the authorizer denied a producer Operation on Resource
	WriteRejected                  // a producer got the error Code for Resource
	NotCreated                     // the automatic creation of the topic in Resource failed
	UnknownTopic                   // the client asked for the topic in Resource, which does not exist
	Disconnected                   // Listener ended a connection for Reason
	DeadLettersDropped             // the share group in Resource lost DLQ records because of the error Code
	kinds
)

// Subject identifies an incident. Fields that do not apply to its kind are zero.
type Subject struct {
	Kind       Kind           `json:"Kind"`
	Principal  auth.Principal `json:"Principal"`
	ClientID   string         `json:"ClientID"`
	Host       netip.Addr     `json:"Host"`
	Resource   auth.Resource  `json:"Resource"`
	Operation  auth.Operation `json:"Operation"`
	Quota      quota.Kind     `json:"Quota"`
	Partition  int32          `json:"Partition"`
	LimitBytes int32          `json:"LimitBytes"`
	Assignors  string         `json:"Assignors"`
	Code       int16          `json:"Code"`
	Listener   string         `json:"Listener"`
	Reason     Reason         `json:"Reason"`
}

// Reason says why a connection was ended.
type Reason string

// The reasons.
const (
	Handshake Reason = "handshake" // the TLS handshake failed
	Login     Reason = "login"
	NoLogin   Reason = "no login" // a request arrived before authentication
	Frame     Reason = "frame"    // a frame was too large or not in Kafka's protocol
	Version   Reason = "version"  // a request version is unsupported
	Limit     Reason = "limit"    // a connection limit was reached
)

// Incident is a series of requests with the same subject and offset.
type Incident struct {
	Subject
	Offset int64         `json:"Offset"`
	Wait   time.Duration `json:"Wait"` // the sum of the throttle times
	Count  int64         `json:"Count"`
	Detail string        `json:"Detail"` // the error of the last request, or the ACL that denies it
	First  time.Time     `json:"First"`
	Last   time.Time     `json:"Last"` // includes the last throttle time
}

const (
	lifetime     = 5 * time.Minute // how long an incident is kept after its last request
	maxPerKind   = 64
	maxTextBytes = 1024
)

// Log holds the incidents. The zero value is ready, and it is safe for concurrent use.
type Log struct {
	mu     locks.Mutex
	byKind [kinds][]Incident
}

// Add records one request. It does nothing if the lock is contended, because a failing client will retry and be
// recorded then.
func (l *Log) Add(s Subject, offset int64, wait time.Duration, now time.Time) {
	l.add(s, offset, wait, "", now)
}

// AddFailure is [Log.Add] for a request that has failed with an error. detail must not hold a secret.
func (l *Log) AddFailure(s Subject, detail string, now time.Time) {
	l.add(s, 0, 0, strings.Clone(detail[:min(len(detail), maxTextBytes)]), now)
}

func (l *Log) add(s Subject, offset int64, wait time.Duration, detail string, now time.Time) {
	if len(s.Principal.Name)+len(s.ClientID)+len(s.Resource.Name)+len(s.Assignors) > maxTextBytes || !l.mu.TryLock() {
		return
	}
	defer l.mu.Unlock()
	in := l.entry(s)
	if in.Offset != offset || now.Sub(in.Last) > lifetime {
		*in = Incident{Subject: in.Subject, Offset: offset, First: now}
	}
	in.Count++
	in.Wait += wait
	in.Last, in.Detail = now.Add(wait), detail
}

// entry returns the incident of a subject. If there is no room for a new one, it replaces the oldest.
func (l *Log) entry(s Subject) *Incident {
	all, slot := l.byKind[s.Kind], 0
	for i := range all {
		if all[i].Subject == s {
			return &all[i]
		}
		if all[i].Last.Before(all[slot].Last) {
			slot = i
		}
	}
	if len(all) < maxPerKind {
		slot, all = len(all), append(all, Incident{})
		l.byKind[s.Kind] = all
	}
	for _, text := range []*string{&s.ClientID, &s.Resource.Name, &s.Assignors} {
		*text = strings.Clone(*text) // the original may keep a request alive
	}
	all[slot] = Incident{Subject: s}
	return &all[slot]
}

// Recent returns the incidents of the last five minutes.
func (l *Log) Recent(now time.Time) []Incident {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Concat(l.byKind[:]...), func(in Incident) bool { return now.Sub(in.Last) > lifetime })
}
