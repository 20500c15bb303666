package survey

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Lag is how far committed offsets are from the high watermarks. The web UI, "tidemark why" and the metrics all use it.
type Lag struct {
	// Records counts offsets, like the LAG column of kafka-consumer-groups.
	Records int64 `json:"Records,omitempty"`
	// Deleted is the part of Records that is below the log start offsets, and was therefore deleted unread.
	Deleted int64 `json:"Deleted,omitempty"`
	// OldestMs is the timestamp of the first unread record, or 0 if there is none or it is unknown.
	OldestMs int64 `json:"OldestMs,omitempty"`
	// MayBeMarkers means that Deleted may count only transaction markers; see [Lag.WithTransactions].
	MayBeMarkers bool `json:"-"`
	// NoTransactions means that the partition is written without transactions. It is examined only if Deleted is 1.
	NoTransactions bool `json:"NoTransactions,omitempty"`
	// Waiting means that an unread record was found. Otherwise, the lag may consist only of markers and aborted records.
	Waiting bool `json:"Waiting,omitempty"`
	// Undated is set if the first unread record could not be read in time, so OldestMs and Waiting may understate the lag.
	Undated bool `json:"Undated,omitempty"`
	// Partial means that no broker has responded for some partition, so the lag is a lower bound.
	Partial bool `json:"Partial,omitempty"`
}

// NewLag returns the lag of a committed offset in records. [Lag.WithOldest] adds the lag in time.
func NewLag(committed, logStart, highWatermark int64) Lag {
	return Lag{Records: max(highWatermark-committed, 0), Deleted: max(min(logStart, highWatermark)-committed, 0)}
}

// WithOldest adds the timestamp of the first unread record, which is negative if the record has none.
func (l Lag) WithOldest(timestampMs int64) Lag {
	l.Waiting = true
	if timestampMs >= 0 {
		l.OldestMs = max(timestampMs, 1)
	}
	return l
}

// WithTransactions adjusts the lag in one partition that may have had transactions. A group that has read a whole
// transaction commits the offset of its marker, so a single deleted offset does not prove that it has missed a record.
func (l Lag) WithTransactions() Lag {
	l.MayBeMarkers = l.Deleted == 1 && !l.NoTransactions
	return l
}

// WithUnknownStart adjusts a lag measured without remote storage, which may hold the offsets that seem deleted.
func (l Lag) WithUnknownStart() Lag {
	l.Deleted, l.Undated = 0, l.Undated || l.Deleted > 0
	return l
}

// Missed reports whether records were deleted before the group read them.
func (l Lag) Missed() bool { return l.Deleted > 0 && !l.MayBeMarkers }

// CaughtUp reports whether the group is known to have read every record.
func (l Lag) CaughtUp() bool { return !l.Waiting && !l.Undated && !l.Partial && l.Deleted == 0 }

// Plus returns the combined lag of two disjoint sets of partitions.
func (l Lag) Plus(other Lag) Lag {
	return Lag{Records: l.Records + other.Records, Deleted: l.Deleted + other.Deleted,
		OldestMs: min(cmp.Or(l.OldestMs, other.OldestMs), cmp.Or(other.OldestMs, l.OldestMs)),
		Waiting:  l.Waiting || other.Waiting, Undated: l.Undated || other.Undated, Partial: l.Partial || other.Partial,
		MayBeMarkers: l.Deleted+other.Deleted > 0 && !l.Missed() && !other.Missed()}
}

// AgeMs returns the lag in time: the age of the oldest unread record that still exists.
func (l Lag) AgeMs(nowMs int64) int64 {
	if l.OldestMs == 0 {
		return 0
	}
	return max(0, nowMs-l.OldestMs)
}

// Lags returns the lag of each position, querying other brokers as needed. Each broker reads record timestamps for at
// most the given duration. The call returns early if ctx is done.
func (s *Surveyor) Lags(ctx context.Context, positions []group.Position, reading time.Duration) []Lag {
	image := s.o.Image()
	return s.measure(ctx, image, positions, reading, func(id int32) time.Duration {
		if b := image.Broker(id); id != s.o.Mux.Self() && (!b.IsTidemark() || b.Fenced) {
			return 0
		}
		return localTimeout
	})
}

// MaxPositions returns how many positions one call of [Surveyor.Lags] can measure with a fraction of the free memory.
func (s *Surveyor) MaxPositions() int {
	const share = 4
	return int(max(s.o.MemoryLimit.Available()/share/(lagBytes*encodedFactor), 1))
}

// measure queries one broker for each partition. timeoutFor returns 0 for brokers that should be skipped. A lag stays
// partial if there is no memory to measure it.
func (s *Surveyor) measure(ctx context.Context, image *metadata.Image, positions []group.Position,
	reading time.Duration, timeoutFor func(node int32) time.Duration,
) []Lag {
	lags, asked := slices.Repeat([]Lag{{Partial: true}}, len(positions)), map[int32][]int{}
	b := s.broker()
	for i, at := range positions {
		if id, found := s.measurer(b, image, at, timeoutFor); found {
			asked[id] = append(asked[id], i)
		}
	}
	var asking sync.WaitGroup
	for id, indexes := range asked {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, timeoutFor(id))
			defer cancel()
			bytes := int64(len(indexes)) * lagBytes
			if id != s.o.Mux.Self() {
				bytes *= encodedFactor
			}
			if s.o.MemoryLimit.Reserve(ctx, bytes, "the lag of the groups") != nil {
				return
			}
			defer s.o.MemoryLimit.Release(bytes)
			q := lagRequest{Reading: reading, Positions: make([]group.Position, len(indexes))}
			for j, i := range indexes {
				q.Positions[j] = positions[i]
			}
			if measured, err := askLags.Call(ctx, s.o.Mux, id, q); err == nil && len(measured) == len(indexes) {
				for j, i := range indexes {
					lags[i] = measured[j]
				}
			}
		})
	}
	asking.Wait()
	return lags
}

// measurer selects the broker that measures a lag. It prefers this node, which needs no network, and then the leader.
// Any in-sync replica will do, so the lag is known even if the leader runs Kafka, or is dead and cannot be replaced.
func (s *Surveyor) measurer(b *Broker, image *metadata.Image, at group.Position,
	timeoutFor func(int32) time.Duration,
) (node int32, found bool) {
	self := s.o.Mux.Self()
	if b != nil && (b.Standalone || b.Standby) {
		return self, timeoutFor(self) > 0
	}
	p := stateOf(image, kafka.TopicPartition{Topic: at.Topic, Partition: at.Partition})
	if p == nil {
		return 0, false
	}
	serves := func(id int32) bool { return slices.Contains(p.ISR, id) && timeoutFor(id) > 0 }
	for _, candidates := range [][]int32{{self, p.Leader}, p.ISR} {
		if i := slices.IndexFunc(candidates, serves); i >= 0 {
			return candidates[i], true
		}
	}
	return 0, false
}
