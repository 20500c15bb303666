package clustercmd

import "cmp"

// moveState is what a run knows about a move that it has sent to the controller.
//
//	moveUnconfirmed ─▶ moveAccepted      the controller has accepted the move, or lists it
//	moveUnconfirmed ─▶ moveRequeued      the move has ended without reaching its target
//	moveAccepted ─▶ moveUnexplained      the same, but this run has not canceled it
//	moveUnexplained ─▶ moveSynced        the contact has been brought up to date
//	moveSynced ─▶ moveOverridden         the target is still not reached
//
// Each of these becomes moveAccepted while the controller lists the move, moveCompleted once the target is reached, and
// moveObsolete if the topic is gone. A move that the run cancels becomes moveUnconfirmed again.
type moveState int

const (
	moveUnconfirmed moveState = iota // the request to start the move may have failed, or the run has tried to cancel it
	moveAccepted
	moveUnexplained // the contact's metadata may be too old to show that the move has completed
	moveSynced

	// The final states.
	moveCompleted
	moveObsolete   // the topic was deleted, and maybe created again
	moveOverridden // someone else has canceled or replaced the move
	moveRequeued
)

// expectedToRun reports whether the controller has started the move, and the run has not tried to cancel it.
func (s moveState) expectedToRun() bool {
	return s == moveAccepted || s == moveUnexplained || s == moveSynced
}

// moveObservation is what one poll shows about a move.
type moveObservation int

const (
	seenRunning moveObservation = iota
	seenWithoutTopic
	seenAtTarget
	// seenJustEnded means that the controller no longer lists the move. The contact's metadata can be older than that
	// list, so the move counts as incomplete only after propagationTimeout.
	seenJustEnded
	seenIncomplete
)

func (s moveState) next(seen moveObservation) moveState {
	switch {
	case seen == seenRunning:
		return moveAccepted
	case seen == seenWithoutTopic:
		return moveObsolete
	case seen == seenAtTarget:
		return moveCompleted
	case seen == seenJustEnded:
		return s
	case s == moveUnconfirmed:
		return moveRequeued
	case s == moveSynced:
		return moveOverridden
	}
	return moveUnexplained
}

// activeMove is a move that has been sent to the controller, and whose outcome is not known yet.
type activeMove struct {
	move
	state   moveState
	topicID [16]byte
	ended   stopwatch // runs while the controller does not list the move
	short   stopwatch // runs while the move lacks disk space
}

// observe looks the move up in the view of a poll.
func (a *activeMove) observe(v *view) moveObservation {
	running := v.running.includes(a.move)
	topicID, exists := v.topicIDs[a.Topic]
	a.topicID = cmp.Or(a.topicID, topicID)
	certain := a.ended.exceeds(propagationTimeout, !running)
	switch {
	case running:
		return seenRunning
	case !exists || topicID != a.topicID:
		return seenWithoutTopic
	case v.completed(a.move), certain && v.settledOn(idOf(a.move), a.To):
		return seenAtTarget
	case !certain:
		return seenJustEnded
	}
	return seenIncomplete
}
