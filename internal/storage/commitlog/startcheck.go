package commitlog

import (
	"slices"

	"tidemark/internal/storage/layout"
)

// The log start offset is stored twice, both times without a checksum: in log-start-offset-checkpoint, and as the
// offset of the first leader epoch. A leader with a start offset that is too high makes all replicas delete records. So
// unless both files agree, a replica starts at the lower offset, and the higher one waits for a confirmation.

// unconfirmedStart is a log start offset that only one of the two files has. The zero value means that there is none.
type unconfirmedStart struct {
	offset int64
	// uncontested means that the other file is lost. The offset is then almost certainly right, so a leader uses it.
	uncontested bool
	// checkpointed keeps the offset in the checkpoint, so that the next startup still knows it.
	checkpointed bool
}

// startEvidence is what the files say about the log start offset.
type startEvidence struct {
	lowest                     int64 // no records exist below this offset
	checkpoint, firstEpoch     int64
	checkpointLost, epochsLost bool
}

// compare returns the start offset that both files allow, and the higher one if they disagree.
func (e startEvidence) compare() (int64, unconfirmedStart) {
	listed, byEpochs := max(e.checkpoint, e.lowest), max(e.firstEpoch, e.lowest)
	if e.epochsLost {
		byEpochs = e.lowest
	}
	switch {
	case listed > byEpochs:
		return byEpochs, unconfirmedStart{offset: listed, uncontested: e.epochsLost, checkpointed: true}
	case listed < byEpochs:
		return e.checkpoint, unconfirmedStart{byEpochs, e.checkpointLost, e.checkpointLost}
	}
	return e.checkpoint, unconfirmedStart{}
}

// checkStartAtOpen lowers Options.StartOffset to what the leader epochs confirm. epochsLost means that their file was
// missing or is known to be wrong.
func (l *loader) checkStartAtOpen(found *dirListing, epochsLost bool) {
	first, known := l.epochs.Earliest()
	marked := slices.Contains(found.others, layout.StartMarkerName(l.o.StartOffset)) // the epochs did not fit on the disk
	if !l.o.refetches() || l.o.StartVerified || marked || !known || len(found.logs) == 0 {
		return
	}
	e := startEvidence{lowest: found.logs[0], checkpoint: l.o.StartOffset, firstEpoch: first.StartOffset,
		checkpointLost: l.o.StartLost, epochsLost: epochsLost}
	if l.Tiered() && l.o.StartListed && !epochsLost {
		e.lowest = 0
	}
	start, higher := e.compare()
	if higher.offset > e.checkpoint {
		// The epochs also begin late after batches in an old format, after a gap, and at the first local segment.
		r := epochReader{fs: l.o.FS, dir: l.Dir()}
		h, err := r.first(found.logs[0])
		remote := higher.offset < found.logs[0]
		if !remote && (err != nil || !hasEpoch(h) || h.BaseOffset >= higher.offset) {
			return
		}
	}
	l.o.StartOffset, l.unconfirmed = start, higher
}

// initStartState runs when Open has established the start and the end of the log.
func (l *loader) initStartState() {
	s := startState{flushed: l.StartOffset(), firstBase: l.FirstBaseOffset(), durable: l.StartOffset()}
	if u := l.unconfirmed; l.StartOffset() < u.offset && u.offset <= l.EndOffset() {
		l.o.Logger.Info("the checkpoints disagree about the log start offset; asking the other replicas",
			"lower", l.StartOffset(), "higher", u.offset)
		s.unconfirmed = u
	}
	l.startState.Store(&s)
}

// UnconfirmedStart returns an offset below which the records may have been deleted, or 0. It is uncontested if no file
// contradicts it. [Log.AdoptStart] decides the matter.
func (l *Log) UnconfirmedStart() (offset int64, uncontested bool) {
	if u := l.startState.Load().unconfirmed; u.offset > l.StartOffset() {
		return u.offset, u.uncontested
	}
	return 0, false
}

// rejectUnconfirmedStart forgets an unconfirmed offset above the true log start offset.
func (l *Log) rejectUnconfirmedStart(start int64) {
	if offset, _ := l.UnconfirmedStart(); start < 0 || offset <= start {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := *l.startState.Load()
	l.o.Logger.Warn("ignoring a stored log start offset that the other replicas do not have", "stored",
		s.unconfirmed.offset, "start", start)
	s.unconfirmed = unconfirmedStart{}
	l.startState.Store(&s)
}

// MaxCheckpointedStart returns the highest log start offset that a checkpoint may have for this log.
func (l *Log) MaxCheckpointedStart() int64 {
	offset, _ := l.FlushedStart()
	return max(offset, l.StartOffset())
}
