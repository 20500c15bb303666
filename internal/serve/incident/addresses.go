package incident

import (
	"maps"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/locks"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

// A broker cannot see a connection that fails to reach it. But it sees that a client keeps looking up an address, and
// that no request for a leader or a coordinator ever comes from that client's host.

const (
	maxHosts     = 1024
	hostLifetime = time.Hour
)

// ClientHosts lists the hosts that have reached a broker as a leader or a coordinator in the last hour.
type ClientHosts struct {
	ByListener map[string][]netip.Addr `json:"ByListener"`
	// Complete is false if there were too many hosts.
	Complete bool `json:"Complete"`
}

type listenerHost struct {
	listener string
	host     netip.Addr
}

// HostLog collects [ClientHosts]. The zero value is ready, and it is safe for concurrent use.
type HostLog struct {
	mu        locks.Mutex
	seen      map[listenerHost]time.Time
	swept     time.Time // when expired hosts were last removed
	overflown time.Time // when a host was last dropped because of maxHosts
}

// UsesAdvertisedAddress reports whether clients send such a request only to an address that they have looked up.
func UsesAdvertisedAddress(r *protocol.Request) bool {
	key := kmsg.Key(r.Header.Key)
	switch key {
	case kmsg.InitProducerID: // any broker serves an idempotent producer
		request, err := protocol.DecodeRequest(r.Header, r.Body)
		return err == nil && request.(*kmsg.InitProducerIDRequest).TransactionalID != nil
	case kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe, kmsg.StreamsGroupDescribe,
		kmsg.DescribeShareGroupOffsets, kmsg.DescribeTransactions, kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.LeaveGroup,
		kmsg.DescribeLogDirs, kmsg.DescribeProducers, kmsg.DeleteRecords:
		return true
	}
	return RoleOf(key) != Other
}

// Add records that a host has reached a listener.
func (l *HostLog) Add(listener string, host netip.Addr, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen == nil {
		l.seen = map[listenerHost]time.Time{}
	}
	l.expire(now)
	if key := (listenerHost{listener, host}); len(l.seen) < maxHosts || !l.seen[key].IsZero() {
		l.seen[key] = now
	} else {
		l.overflown = now
	}
}

func (l *HostLog) expire(now time.Time) {
	if now.Sub(l.swept) >= time.Minute {
		l.swept = now
		maps.DeleteFunc(l.seen, func(_ listenerHost, at time.Time) bool { return now.Sub(at) > hostLifetime })
	}
}

// Recent returns the hosts of the last hour.
func (l *HostLog) Recent(now time.Time) ClientHosts {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire(now)
	all := ClientHosts{ByListener: map[string][]netip.Addr{}, Complete: now.Sub(l.overflown) > hostLifetime}
	for key := range l.seen {
		all.ByListener[key.listener] = append(all.ByListener[key.listener], key.host)
	}
	return all
}

// Repeats reports whether there were at least five requests, over at least span, and on average at most interval apart.
func (in *Incident) Repeats(span, interval time.Duration) bool {
	lasted := in.Last.Sub(in.First)
	return in.Count >= 5 && lasted >= span && lasted <= time.Duration(in.Count-1)*interval
}

// NeedsLeader reports whether a [Lookup] is typical of a producer or a consumer rather than a monitor.
func (in *Incident) NeedsLeader() bool { return in.API != kmsg.Metadata || in.AutoCreate }

// Stuck reports whether a [Lookup] or a [Misdirected] request repeats as it does in a client's retry loop.
func (in *Incident) Stuck() bool {
	switch {
	case in.Kind == Misdirected:
		return in.Count >= 10 && in.Repeats(firstRepeat, 8*time.Second)
	case in.Resource.Type == 0: // this is how many clients check a connection
		return false
	case in.API == kmsg.Metadata: // some health checks send the same request as a producer, but less often
		return in.AutoCreate && in.Repeats(firstRepeat, 4*time.Second)
	}
	return in.Repeats(firstRepeat, 8*time.Second)
}

// LoopbackForRemote reports whether an endpoint is a loopback address although the client came from elsewhere.
func (in *Incident) LoopbackForRemote(e metadata.Endpoint) bool {
	return config.Listener{Host: e.Host}.IsLocal() && !in.Host.IsLoopback() && in.Host != in.Local.Addr()
}

// CameThrough reports whether the client of a [Lookup] was evidently connected to an endpoint.
func (in *Incident) CameThrough(e metadata.Endpoint) bool {
	return e.Port == in.Local.Port() &&
		(e.Host == in.Local.Addr().String() || e.Host == "localhost" && in.Local.Addr().IsLoopback())
}

// Target returns the partition whose leader is responsible for the subject's topic partition, group or transactional
// id. It returns nil if there is none.
func (s *Subject) Target(image *metadata.Image) *metadata.Partition {
	name := s.Resource.Name
	switch s.Resource.Type {
	case auth.GroupType:
		name = kafka.OffsetsTopic
	case auth.TransactionalIDType:
		name = kafka.TransactionsTopic
	}
	switch topic := image.Topic(name); {
	case topic == nil || topic.NumPartitions() == 0:
		return nil
	case s.Resource.Type == auth.TopicType:
		return topic.Partition(s.Partition)
	default:
		return topic.Partition(coordinator.PartitionFor(s.Resource.Name, int32(topic.NumPartitions())))
	}
}

// LeadsTo reports whether a [Lookup] refers its client to a broker.
func (s *Subject) LeadsTo(image *metadata.Image, broker int32) bool {
	if s.Resource.Type == 0 {
		return true
	}
	if s.Resource.Type != auth.TopicType {
		p := s.Target(image)
		return p != nil && p.Leader == broker
	}
	if topic := image.Topic(s.Resource.Name); topic != nil {
		for _, p := range topic.Partitions() {
			if p.Leader == broker {
				return true
			}
		}
	}
	return false
}
