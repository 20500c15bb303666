package budget

import (
	"log/slog"
	"time"

	"tidemark/internal/base/locks"
)

// reportInterval is the shortest time between two warnings, and how long /ready mentions a rejection.
const reportInterval = time.Minute

const rejectionAdvice = "raise the memory limit, or delete unused groups and topics"

// Rejections reports the work that the memory limit has rejected. It is safe for concurrent use.
type Rejections struct {
	Log *slog.Logger

	mu               locks.Mutex
	count            int64
	last             error
	lastAt, warnedAt time.Time
}

// Add records a rejection.
func (r *Rejections) Add(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	r.last, r.lastAt = err, time.Now()
	if r.lastAt.Sub(r.warnedAt) >= reportInterval {
		r.warnedAt = r.lastAt
		r.Log.Warn("work is rejected for lack of memory: "+rejectionAdvice, "error", err, "rejections", r.count)
	}
}

// Count returns the number of rejections since startup.
func (r *Rejections) Count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}

// Warnings returns a message about the last rejection, if it happened within reportInterval.
func (r *Rejections) Warnings() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.lastAt) >= reportInterval {
		return nil
	}
	return []string{r.last.Error() + ": " + rejectionAdvice}
}
