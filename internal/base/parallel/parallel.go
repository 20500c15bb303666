// Package parallel runs the iterations of a loop on a limited number of goroutines.
package parallel

import (
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// For calls fn for each i in [0, n), on up to limit goroutines, and returns the first error. After an error,
// some calls may be left out. It reuses its goroutines, because a new one would have to grow its stack again.
func For(limit, n int, fn func(i int) error) error {
	if n == 1 {
		return fn(0)
	}
	var group errgroup.Group
	var next atomic.Int64
	for range min(n, limit) {
		group.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := fn(i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}
