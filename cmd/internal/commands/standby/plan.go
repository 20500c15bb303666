package standby

import (
	"errors"
	"fmt"
	"slices"
)

type partition struct {
	id                    int32
	replicas, isr, adding []int32
	moving                bool // a reassignment is running, other than one that only adds this standby
	minISR                int
}

// planner returns the new replicas of a partition, or nil to cancel its reassignment.
type planner func(p partition, node int32) ([]int32, error)

var (
	errDone   = errors.New("needs no change")
	errMoving = errors.New("is being reassigned; wait until kafka-reassign-partitions --list no longer shows it")
)

func add(p partition, node int32) ([]int32, error) {
	switch {
	case slices.Contains(p.replicas, node):
		return nil, errDone
	case p.moving: // the reassignment would wait for the standby
		return nil, errMoving
	case p.minISR > len(p.replicas): // Kafka caps min.insync.replicas at the number of replicas
		return nil, fmt.Errorf("has fewer replicas than min.insync.replicas=%d, so one more that is never in sync "+
			"would block its writes; set the topic's min.insync.replicas to %d first", p.minISR, len(p.replicas))
	}
	return append(slices.Clone(p.replicas), node), nil
}

func remove(p partition, node int32) ([]int32, error) {
	other := func(id int32) bool { return id != node }
	switch {
	case !slices.Contains(p.replicas, node):
		return nil, errDone
	case p.moving:
		return nil, errMoving
	case !slices.ContainsFunc(p.isr, other):
		return nil, errors.New("has no other replica in sync, so this copy may be the last one")
	case slices.Contains(p.adding, node):
		return nil, nil
	}
	return slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool { return id == node }), nil
}
