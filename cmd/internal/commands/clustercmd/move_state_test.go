package clustercmd

import "testing"

func TestMoveTransitions(t *testing.T) {
	for from, ifIncomplete := range map[moveState]moveState{
		moveUnconfirmed: moveRequeued,
		moveAccepted:    moveUnexplained,
		moveUnexplained: moveUnexplained,
		moveSynced:      moveOverridden,
	} {
		for seen, want := range map[moveObservation]moveState{
			seenRunning:      moveAccepted,
			seenWithoutTopic: moveObsolete,
			seenAtTarget:     moveCompleted,
			seenJustEnded:    from,
			seenIncomplete:   ifIncomplete,
		} {
			if got := from.next(seen); got != want {
				t.Errorf("state %d with observation %d: got %d, want %d", from, seen, got, want)
			}
		}
	}
}
