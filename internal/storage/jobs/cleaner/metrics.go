package cleaner

import (
	"math"
	"sync/atomic"
	"time"
)

// Metrics counts the work of a cleaner. It may be read at any time.
type Metrics struct {
	Rounds         atomic.Int64
	BytesRead      atomic.Int64 // bytes read to build the offset map and to rewrite segments
	BytesWritten   atomic.Int64
	RecordsDropped atomic.Int64
	InvalidRecords atomic.Int64 // records without a key

	lastPassMs  atomic.Int64
	dirtiest    atomic.Uint64 // bits of a float64
	delayMs     atomic.Int64
	due         atomic.Int64
	utilization atomic.Uint64 // bits of a float64
	recopied    atomic.Uint64
	tookNs      atomic.Int64
}

// Metrics returns the cleaner's metrics.
func (c *Cleaner) Metrics() *Metrics { return &c.metrics }

func (m *Metrics) recordPass(ratio float64, delayMs int64, due int) {
	m.dirtiest.Store(math.Float64bits(ratio))
	m.delayMs.Store(delayMs)
	m.due.Store(int64(due))
}

func (m *Metrics) add(s *Stats) {
	m.Rounds.Add(1)
	m.BytesRead.Add(s.MapBytes + s.BytesRead)
	m.BytesWritten.Add(s.BytesWritten)
	m.RecordsDropped.Add(s.RecordsRead - s.RecordsWritten)
	m.InvalidRecords.Add(s.InvalidRecords)
	m.utilization.Store(math.Float64bits(s.BufferUtilization))
	m.recopied.Store(math.Float64bits(float64(s.BytesWritten) / float64(max(s.BytesRead, 1))))
	m.tookNs.Store(int64(s.Took))
}

// Dirtiest returns the highest dirty ratio in the last pass, from 0 to 1, like Kafka's max-dirty-percent.
func (m *Metrics) Dirtiest() float64 { return math.Float64frombits(m.dirtiest.Load()) }

// MaxDelay returns how far the most overdue log is past max.compaction.lag.ms, like Kafka's max-compaction-delay-secs.
func (m *Metrics) MaxDelay() time.Duration {
	return time.Duration(min(m.delayMs.Load(), int64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}

// Due returns how many logs needed compaction in the last pass.
func (m *Metrics) Due() int64 { return m.due.Load() }

// BufferUtilization returns how full the last offset map was, from 0 to 1, like Kafka's max-buffer-utilization-percent.
func (m *Metrics) BufferUtilization() float64 { return math.Float64frombits(m.utilization.Load()) }

// Recopied returns the ratio of bytes written to bytes read in the last round, like Kafka's cleaner-recopy-percent.
func (m *Metrics) Recopied() float64 { return math.Float64frombits(m.recopied.Load()) }

// Took returns the duration of the last round, like Kafka's max-clean-time-secs.
func (m *Metrics) Took() time.Duration { return time.Duration(m.tookNs.Load()) }

// LastPass returns when the last pass began, or the zero time. Kafka's equivalent is time-since-last-run-ms.
func (m *Metrics) LastPass() time.Time {
	if ms := m.lastPassMs.Load(); ms != 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}
