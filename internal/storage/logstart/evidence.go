package logstart

// The log start offset is stored twice, both times without a checksum: in log-start-offset-checkpoint, and as the
// offset of the first leader epoch. A leader with a start offset that is too high makes all replicas delete records. So
// unless both files agree, a replica starts at the lower offset, and the higher one waits for a confirmation.

// Unconfirmed is a log start offset that only one of the two files has. The zero value means that there is none.
type Unconfirmed struct {
	Offset int64
	// Uncontested means that the other file is lost. The offset is then almost certainly right, so a leader uses it.
	Uncontested bool
	// checkpointed keeps the offset in the checkpoint, so that the next startup still knows it.
	checkpointed bool
}

// Evidence is what the files say about the log start offset.
type Evidence struct {
	Lowest                     int64 // no records exist below this offset
	Checkpoint, FirstEpoch     int64
	CheckpointLost, EpochsLost bool
}

// Compare returns the start offset that both files allow, and the higher one if they disagree.
func (e Evidence) Compare() (int64, Unconfirmed) {
	listed, byEpochs := max(e.Checkpoint, e.Lowest), max(e.FirstEpoch, e.Lowest)
	if e.EpochsLost {
		byEpochs = e.Lowest
	}
	switch {
	case listed > byEpochs:
		return byEpochs, Unconfirmed{Offset: listed, Uncontested: e.EpochsLost, checkpointed: true}
	case listed < byEpochs:
		return e.Checkpoint, Unconfirmed{byEpochs, e.CheckpointLost, e.CheckpointLost}
	}
	return e.Checkpoint, Unconfirmed{}
}
