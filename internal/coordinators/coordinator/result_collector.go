package coordinator

import (
	"errors"
	"slices"

	"tidemark/internal/base/locks"
)

// resultCollector calls done when all expected results have arrived.
type resultCollector struct {
	mu   locks.Mutex
	errs []error
	left int
	done func(errs []error)
}

// newResultCollector waits for n results; with none, done is called at once.
func newResultCollector(n int, done func(errs []error)) *resultCollector {
	if n == 0 {
		done(nil)
	}
	return &resultCollector{errs: make([]error, n), left: n, done: done}
}

func (c *resultCollector) set(i int, err error) {
	c.mu.Lock()
	c.errs[i] = err
	c.left--
	last := c.left == 0
	c.mu.Unlock()
	if last {
		c.done(c.errs)
	}
}

// collectLists concatenates the lists of several partitions. It skips those that this broker no longer coordinates, and
// fails on any other error. list must store its result before it calls done.
func collectLists[T any](partitions []int32, list func(partition int32, result *[]T, done func(error)),
	done func([]T, error)) {
	lists := make([][]T, len(partitions))
	results := newResultCollector(len(partitions), func(errs []error) {
		for i, err := range errs {
			if errors.Is(err, ErrNotCoordinator) {
				lists[i] = nil
			} else if err != nil {
				done(nil, err)
				return
			}
		}
		done(slices.Concat(lists...), nil)
	})
	for i, partition := range partitions {
		list(partition, &lists[i], func(err error) { results.set(i, err) })
	}
}
