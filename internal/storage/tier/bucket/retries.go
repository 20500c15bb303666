package bucket

import (
	"context"
	"time"

	"tidemark/internal/base/locks"
)

const (
	longRetryTime     = 3 * time.Minute
	retryWarnInterval = 15 * time.Second
)

type longRetries struct {
	mu     locks.Mutex
	warn   func(err error, left time.Duration)
	warned time.Time
}

type longRetriesKey struct{}

// WithLongRetries returns a context whose requests are retried for minutes after transient failures. It is for jobs
// that would otherwise have to start over. The warn callback runs periodically while requests are waiting.
func WithLongRetries(ctx context.Context, warn func(err error, left time.Duration)) context.Context {
	return context.WithValue(ctx, longRetriesKey{}, &longRetries{warn: warn})
}

// RetryTime returns how long a request of ctx may be retried, or 0 without [WithLongRetries].
func RetryTime(ctx context.Context) time.Duration {
	if ctx.Value(longRetriesKey{}) == nil {
		return 0
	}
	return longRetryTime
}

// KeepRetrying reports whether a [Store] should retry a request after its usual attempts are exhausted.
func KeepRetrying(ctx context.Context, start time.Time, err error) bool {
	r, ok := ctx.Value(longRetriesKey{}).(*longRetries)
	left := longRetryTime - time.Since(start)
	if !ok || left <= 0 || ctx.Err() != nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.warned) >= retryWarnInterval {
		r.warned = time.Now()
		r.warn(err, left.Round(time.Second))
	}
	return true
}
