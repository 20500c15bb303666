package coordinator

import (
	"errors"
	"slices"

	"tidemark/internal/coordinators/group"
)

// Statuses collects the groups of all loaded partitions. If one is still loading, they come with ErrLoading.
func (g *Groups) Statuses(done func([]group.Status, error)) {
	partitions := g.runtime.Partitions()
	parts := make([][]group.Status, len(partitions))
	gathered := newGathering(len(partitions), func(errs []error) {
		var err error
		if errors.Is(errors.Join(errs...), ErrLoading) {
			err = ErrLoading
		}
		done(slices.Concat(parts...), err)
	})
	for i, partition := range partitions {
		g.runtime.Do(partition, Command[*groupShard]{Immediate: true,
			Run: func(s *groupShard) *Write {
				parts[i] = s.machine.Statuses()
				return nil
			},
			Done: func(err error) { gathered.set(i, err) },
		})
	}
}
