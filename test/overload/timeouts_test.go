//go:build linux && oracle

package overload

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

const (
	clientsPerTimeout = 400
	shortTimeout      = 3 * time.Second
	longTimeout       = 25 * time.Second
)

// prepareMixedTimeouts has clients with a short and a long timeout send large batches, one request at a time. Its
// useful work is the number of patient clients that got every response.
func prepareMixedTimeouts(t *testing.T, r *run) load {
	w := newPooledWriter(t, r, 2*clientsPerTimeout)
	return func(ctx context.Context) (outcome, error) {
		defer w.close()
		var requests atomic.Int64
		longest := make([]time.Duration, 2*clientsPerTimeout)
		work := sum(len(longest), func(i int) int {
			timeout := [...]time.Duration{shortTimeout, longTimeout}[i%2]
			for ctx.Err() == nil {
				began := time.Now()
				request, cancel := context.WithTimeout(ctx, timeout)
				if w.write(request) {
					requests.Add(1)
				}
				cancel()
				longest[i] = max(longest[i], time.Since(began))
			}
			if timeout == longTimeout && longest[i] < timeout {
				return 1
			}
			return 0
		})
		return outcome{Work: work, Requests: int(requests.Load()), LongestWait: slices.Max(longest)}, nil
	}
}
