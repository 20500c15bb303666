package tiering

import (
	"tidemark/internal/config"
	"tidemark/internal/storage/tier"
)

// checkResults holds the results of comparing a replica with its bucket. It is the input to decide.
type checkResults struct {
	leads   bool
	unclean bool // the replica leads after an unclean election
	empty   bool // the log has no records
	// replicated means that the partition has other replicas, and copied that the node's directories are known to be
	// copies.
	replicated, copied bool

	recovery string // the value of config.RemoteRecoveryKey
	startup  bool   // no check of the replica has passed yet

	otherOwner bool // another cluster has written a catalog (segment list) for the partition
	behind     bool // the bucket's history ends after the log

	// The remaining fields matter only if the log is behind.
	uploaded    bool  // this cluster has uploaded everything that the bucket has beyond the log end
	purged      bool  // the bucket has a log start offset, but no records from there on
	epochsAhead int32 // the replica's leader epoch minus the highest one in the bucket
	// diverged means that the log has a record that the bucket neither has nor has deleted; see needsComparison.
	diverged bool
}

// action is the result of a check.
type action string

const (
	accept          action = "accept writes"
	leaveToLeader   action = "check again, in case the replica becomes the leader"
	takeOver        action = "replace the other owner"
	skip            action = "continue after the bucket"
	takeOverAndSkip action = "raise the leader epoch, and continue after the bucket"
	keepLocal       action = "raise the leader epoch, and continue after the log"
	rejectBehind    action = "reject writes, because the log is behind"
	rejectDiverged  action = "reject writes, because the log has diverged"
)

// mayLag reports whether it is normal for the log to lack records that this cluster has uploaded. A follower will fetch
// them. An unclean election discards them, as in Kafka, except that an empty log is assumed to have lost its files.
func (r checkResults) mayLag() bool { return !r.leads || r.unclean && !r.empty }

// mayTakeOver reports whether the operator has confirmed that no other cluster uses the bucket.
func (r checkResults) mayTakeOver() bool { return r.startup && r.recovery != config.RecoveryNone }

// missedPurge reports whether another replica may have deleted the missing records before their upload. The remote log
// metadata has no trace of such records.
func (r checkResults) missedPurge() bool {
	return r.purged && r.replicated && !r.copied && !r.otherOwner
}

// mayStay reports whether the log can stay as it is, whatever its records are.
func (r checkResults) mayStay() bool { return !r.behind || r.uploaded && r.mayLag() }

// needsComparison reports whether the decision depends on r.diverged, for which the check must read the bucket.
func (r checkResults) needsComparison() bool { return !r.mayStay() && r.leads }

func (r checkResults) withoutOtherOwner() checkResults {
	r.otherOwner = false
	return r
}

// decide returns what a replica must do so that it reuses no offset.
func decide(f checkResults) action {
	switch {
	case f.mayStay():
		return decideOwner(f)
	case !f.leads:
		return rejectBehind
	case f.diverged:
		return decideDivergent(f)
	}
	return decidePrefix(f)
}

// decideOwner decides for a log that can stay as it is.
func decideOwner(f checkResults) action {
	switch {
	case !f.otherOwner, f.recovery == config.RecoveryRehearse:
		return accept
	case f.mayTakeOver() && f.leads:
		return takeOver
	case f.mayTakeOver():
		return leaveToLeader
	}
	return accept
}

// decidePrefix decides for a leader that loses no records by skipping to the bucket's end offset.
func decidePrefix(f checkResults) action {
	// A later leader of the same cluster needs no takeover, if the cluster itself explains the missing offsets.
	successor := !f.otherOwner && f.epochsAhead > 0
	switch {
	case f.mayTakeOver() && f.recovery == config.RecoveryLocal && !f.uploaded:
		return keepLocal
	case successor && f.uploaded, successor && f.unclean && f.missedPurge():
		return skip
	case f.mayTakeOver():
		return takeOverAndSkip
	}
	return rejectBehind
}

// decideDivergent decides for a leader with records that the bucket lacks. Its log is never replaced.
func decideDivergent(f checkResults) action {
	tookOver := f.epochsAhead >= tier.TakeoverEpochs
	switch {
	case f.uploaded, f.missedPurge(), tookOver, f.recovery == config.RecoveryRehearse:
		return decideOwner(f)
	case f.mayTakeOver() && f.recovery == config.RecoveryLocal:
		return keepLocal
	}
	return rejectDiverged
}
