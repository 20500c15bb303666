package readpool

import "time"

// Reads from memory take less time than the sum of these.
const (
	baseTime         = 200 * time.Microsecond
	timePerPartition = time.Microsecond
	timePerByte      = time.Nanosecond
)

// parallelTime is about the CPU time that a partition costs in addition if it is read in parallel.
const parallelTime = 5 * time.Microsecond

// Stopwatch tells a loop over the partitions of a request when to continue in parallel. It goes by the elapsed time,
// because that covers inodes, indexes and records alike, and needs no system call. A wrong result costs only CPU time.
type Stopwatch struct {
	clock func() time.Time
	last  time.Time     // when Slow was last called, or the loop began
	next  int           // the partition after the one of that call
	stall time.Duration // the time that the loop has waited so far
	size  int           // the number of partitions; 0 turns the stopwatch off
}

// NewStopwatch starts to measure a loop over the given number of partitions.
func NewStopwatch(clock func() time.Time, partitions int) Stopwatch {
	if partitions <= 2 {
		return Stopwatch{}
	}
	return Stopwatch{clock: clock, last: clock(), size: partitions}
}

// Slow reports whether the loop has waited for longer than it would cost to read the remaining partitions in parallel,
// of which there are at least two. A short pause of the thread therefore does not make a long loop expensive.
//
// The loop has just read bytes from partition i. It may omit the call for a partition that needed no I/O. Slow returns
// true at most once.
func (s *Stopwatch) Slow(i, bytes int) bool {
	if i+2 >= s.size {
		return false
	}
	now := s.clock()
	fromMemory := baseTime + time.Duration(i-s.next)*timePerPartition + time.Duration(bytes)*timePerByte
	if took := now.Sub(s.last); took > fromMemory {
		s.stall += took
	}
	if s.stall > time.Duration(s.size-i-1)*parallelTime {
		s.size = 0
		return true
	}
	s.last = now
	s.next = i + 1
	return false
}
