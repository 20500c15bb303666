// Package incident remembers recent requests that were rejected or throttled, because they leave no trace in a log
// directory. It also remembers which clients look up a broker and which reach it. Its memory is bounded.
package incident

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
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
	Rejected                       // a request for API got the non-retriable error Code
	Routine                        // like Rejected, but healthy clients get this error too
	Misdirected                    // a request was meant for another broker; Offset is the leader epoch
	Lookup                         // the client asked for a producer id, or for the brokers of Resource or of the cluster
	Recreated                      // the client caused the automatic creation of the deleted topic in Resource
	ControllerClient               // a client used a controller listener; Detail is its software name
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

	API        kmsg.Key       `json:"API,omitempty"`
	Limits     string         `json:"Limits,omitempty"`     // the configs behind Code, as KEY=VALUE
	Local      netip.AddrPort `json:"Local,omitzero"`       // the address at which a lookup arrived
	AutoCreate bool           `json:"AutoCreate,omitempty"` // a lookup allowed automatic topic creation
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
	Timeout   Reason = "timeout"  // the client was too slow to authenticate, send or receive
	Closed    Reason = "closed"   // the broker closed the connection instead of responding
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
	// Targets lists what the transactional id in Resource writes to, or is empty if that is unknown. Partition -1 stands
	// for a whole topic.
	Targets []kafka.TopicPartition `json:"Targets,omitempty"`
}

// Merge adds the count and the time range of another incident.
func (in *Incident) Merge(other *Incident) {
	in.Count += other.Count
	if other.First.Before(in.First) {
		in.First = other.First
	}
	if other.Last.After(in.Last) {
		in.Last = other.Last
	}
}

const (
	lifetime     = 5 * time.Minute // how long an incident is kept after its last request
	maxPerKind   = 64              // incidents of one kind that a Log keeps
	maxTextBytes = 1024
	maxNameBytes = 320
	firstRepeat  = 15 * time.Second // see Log.Record
	// lookupBurst is the time within which lookups count as one, because a single run of a tool sends several.
	lookupBurst = 500 * time.Millisecond
)

func (k Kind) lifetime() time.Duration {
	if k == Recreated { // no further request renews it
		return deletionLifetime
	}
	return lifetime
}

// Log holds the incidents. The zero value is ready, and it is safe for concurrent use.
type Log struct {
	mu     [kinds]locks.Mutex // one for each kind, so that frequent lookups neither delay nor displace the others
	byKind [kinds][]Incident
}

func (s *Subject) tooLong() bool {
	return len(s.Principal.Name)+len(s.ClientID)+len(s.Resource.Name)+len(s.Assignors) > maxTextBytes
}

// Add records one request. It does nothing if the lock is contended, because the client will repeat the request and be
// recorded then. Only a denial waits for the lock, because clients give up after one.
func (l *Log) Add(s Subject, offset int64, wait time.Duration, now time.Time) {
	switch {
	case s.tooLong():
		return
	case s.Kind == Denied || s.Kind == WriteDenied:
		l.mu[s.Kind].Lock()
	case !l.mu[s.Kind].TryLock():
		return
	}
	defer l.mu[s.Kind].Unlock()
	in := l.count(s, offset, now)
	in.Wait += wait
	in.Last = now.Add(wait)
}

// Record is like [Log.Add], but never drops a request, because the client may not retry. It truncates long texts.
// detail must not hold a secret. A log line is due at the first request, after 15 seconds, and then once a minute.
func (l *Log) Record(s Subject, offset int64, detail string, now time.Time) (_ Incident, due bool) {
	for _, name := range []*string{&s.ClientID, &s.Resource.Name, &s.Principal.Name} {
		if len(*name) > maxNameBytes && s.tooLong() {
			*name = (*name)[:maxNameBytes] + "..."
		}
	}
	l.mu[s.Kind].Lock()
	defer l.mu[s.Kind].Unlock()
	in := l.count(s, offset, now)
	if s.Kind == Lookup && in.Count > 1 && now.Sub(in.Last) < lookupBurst {
		in.Count--
		return *in, false
	}
	// The periods are numbered from 0. Period 1 begins at firstRepeat, and each later one a minute after the last.
	period := func(t time.Time) time.Duration { return (t.Sub(in.First) + time.Minute - firstRepeat) / time.Minute }
	due = in.Count == 1 || period(now) > period(in.Last)
	in.Last = now
	in.Detail = strings.Clone(detail[:min(len(detail), maxTextBytes)])
	return *in, due
}

// count counts a request in the incident of its subject. It starts a new series if the offset has changed, or if the
// last request was too long ago. The lock of the kind must be held.
func (l *Log) count(s Subject, offset int64, now time.Time) *Incident {
	in := l.entry(s, now)
	maxGap := s.Kind.lifetime()
	if s.Kind == Lookup { // earlier periodic refreshes would hide a retry loop
		maxGap = time.Minute
	}
	if in.Offset != offset || now.Sub(in.Last) > maxGap {
		*in = Incident{Subject: in.Subject, Offset: offset, First: now}
	}
	in.Count++
	return in
}

// entry returns the incident of a subject, and adds it if necessary.
func (l *Log) entry(s Subject, now time.Time) *Incident {
	all := l.byKind[s.Kind]
	for i := range all {
		if all[i].Subject == s {
			return &all[i]
		}
	}
	slot := len(all)
	if slot < maxPerKind {
		all = append(all, Incident{})
		l.byKind[s.Kind] = all
	} else {
		slot = victim(all, now)
	}
	for _, text := range []*string{&s.Principal.Name, &s.ClientID, &s.Resource.Name, &s.Assignors} {
		*text = strings.Clone(*text) // the original may keep a request alive
	}
	all[slot] = Incident{Subject: s}
	return &all[slot]
}

// victim returns the index of the incident to evict, so that one noisy client cannot displace the incidents of others.
// An expired incident goes first. Otherwise it chooses the host with the most incidents. Within that host, it chooses
// the incident that shares its error code and its client id with the most others, and among those the oldest. The error
// code counts because a client may change its id with every request.
func victim(all []Incident, now time.Time) (slot int) {
	var sameHost, sameError, sameClient [maxPerKind]int
	for i := range all {
		if now.Sub(all[i].Last) > all[i].Kind.lifetime() {
			return i
		}
		for j := range i {
			if all[i].Host != all[j].Host {
				continue
			}
			sameHost[i], sameHost[j] = sameHost[i]+1, sameHost[j]+1
			if all[i].Code == all[j].Code {
				sameError[i], sameError[j] = sameError[i]+1, sameError[j]+1
			}
			if all[i].ClientID == all[j].ClientID {
				sameClient[i], sameClient[j] = sameClient[i]+1, sameClient[j]+1
			}
		}
	}
	for i := range all {
		if cmp.Or(sameHost[i]-sameHost[slot], sameError[i]+sameClient[i]-sameError[slot]-sameClient[slot],
			all[slot].Last.Compare(all[i].Last)) > 0 {
			slot = i
		}
	}
	return slot
}

// SetTargets sets the Targets of an incident, unless it has been evicted.
func (l *Log) SetTargets(s Subject, targets []kafka.TopicPartition) {
	l.mu[s.Kind].Lock()
	defer l.mu[s.Kind].Unlock()
	if i := slices.IndexFunc(l.byKind[s.Kind], func(in Incident) bool { return in.Subject == s }); i >= 0 {
		l.byKind[s.Kind][i].Targets = targets
	}
}

// Remove removes the incident of a subject, if there is one.
func (l *Log) Remove(s Subject) {
	l.mu[s.Kind].Lock()
	defer l.mu[s.Kind].Unlock()
	l.byKind[s.Kind] = slices.DeleteFunc(l.byKind[s.Kind], func(in Incident) bool { return in.Subject == s })
}

// Recent returns the incidents that have not expired.
func (l *Log) Recent(now time.Time) (all []Incident) {
	for kind := range kinds {
		l.mu[kind].Lock()
		all = append(all, l.byKind[kind]...)
		l.mu[kind].Unlock()
	}
	return slices.DeleteFunc(all, func(in Incident) bool { return now.Sub(in.Last) > in.Kind.lifetime() })
}
