package commitlog

import (
	"errors"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/vfs"
)

// openEpochs reads leader-epoch-checkpoint, and compares it with the log start offset. If the file is malformed, or is
// empty although the batches have epochs, it restores the epochs from the batches.
//
// Kafka takes the log directory offline for a malformed file, and leaves an empty file empty.
func (l *loader) openEpochs(found *dirListing) (err error) {
	l.epochs, err = checkpoint.OpenLeaderEpochs(l.o.FS, l.path(checkpoint.LeaderEpochFile))
	malformed := errors.As(err, new(*checkpoint.MalformedError))
	if err != nil && !malformed {
		return err
	}
	if !malformed && (len(l.Epochs()) > 0 || !leaderepoch.InUse(l.o.FS, l.Dir(), found.logs, l.o.Replicated)) {
		l.epochsDisordered = l.epochs.Dirty()
		l.checkStartAtOpen(found)
		return l.extendEpochs(found)
	}
	kept, err := l.replaceEpochs(malformed)
	if err != nil {
		return err
	}
	l.epochsRestored = true
	// A complete file without entries is not lost. It remains after all records were deleted.
	info, err := l.o.FS.Stat(l.path(checkpoint.LeaderEpochFile))
	if malformed || err != nil || info.Size() < checkpoint.MinTextBytes {
		l.o.Logger.Warn("the leader epoch checkpoint is unusable; restoring it from the batches",
			"file", l.path(checkpoint.LeaderEpochFile), "epochs", len(l.Epochs()), "kept", kept)
		l.checkStartAtOpen(found)
	}
	return nil
}

// replaceEpochs derives the leader epochs from the batches. A malformed file is kept under another name, which it
// returns.
func (l *loader) replaceEpochs(malformed bool) (kept string, err error) {
	var old []byte
	name := l.path(checkpoint.LeaderEpochFile)
	if malformed {
		if old, err = vfs.ReadFile(l.o.FS, name); err == nil {
			kept, err = vfs.SetAside(l.o.FS, name)
		}
		if err != nil {
			return "", err
		}
	}
	entries, err := leaderepoch.Restore(l.o.FS, l.Dir(), old)
	if err != nil {
		return "", err
	}
	l.epochs = checkpoint.NewLeaderEpochs(l.o.FS, name, entries)
	return kept, nil
}

// extendEpochs restores the epochs of a replica's oldest records. Those epochs are dropped as soon as the log start
// offset rises, but a crash resets that offset to its last checkpoint. Without them, two replicas could diverge there
// unnoticed.
func (l *loader) extendEpochs(found *dirListing) error {
	first, ok := l.epochs.Earliest()
	if !l.o.Replicated || !ok || len(found.logs) == 0 || first.StartOffset <= max(l.o.StartOffset, found.logs[0]) {
		return nil
	}
	if h, err := leaderepoch.FirstHeader(l.o.FS, l.Dir(), found.logs[0]); err != nil || h.SizeBytes > 0 && h.Magic < 2 {
		return err // magic 0 and 1 have no epochs, so every startup would scan them again
	}
	entries, err := leaderepoch.Restore(l.o.FS, l.Dir(), nil)
	if err != nil {
		return err
	}
	l.epochs.Prepend(entries)
	return nil
}
