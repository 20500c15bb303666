package segment

import (
	"time"

	"tidemark/internal/base/locks"
)

// SummaryBudget limits the time that lookups spend on building timestamp summaries, over all logs that share it. A
// build reads every header of a segment, which can be far more than the scan that it saves the first time. One request
// for many partitions on a cold disk would otherwise wait for all of their builds.
//
// Builds may use half of the elapsed time, plus a burst of a few seconds. The zero value is ready for use, and a nil
// budget permits no builds.
type SummaryBudget struct {
	mu     locks.Mutex
	paidAt time.Time // when the time spent on builds will be back within the limit
}

const summaryBurst = 5 * time.Second

func (b *SummaryBudget) permits(now time.Time) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.paidAt.After(now.Add(summaryBurst))
}

func (b *SummaryBudget) spend(start, end time.Time) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.paidAt.Before(start) {
		b.paidAt = start
	}
	b.paidAt = b.paidAt.Add(2 * end.Sub(start))
}
