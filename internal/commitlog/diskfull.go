package commitlog

import (
	"fmt"

	"tidemark/internal/segment"
	"tidemark/vfs"
)

// ErrDiskFull is wrapped by the error of a change for which the disk had no room. Nothing was changed; the log goes on,
// and the same change succeeds when there is room again. It wraps [ErrFailed], for it has the same Kafka error code
// (KAFKA_STORAGE_ERROR).
var ErrDiskFull = fmt.Errorf("%w: the disk is full", ErrFailed)

// noDescriptor is [ErrDiskFull] for a change that lacked a file descriptor: what callers do about the two is the same.
type noDescriptor struct{}

func (noDescriptor) Error() string { return ErrFailed.Error() + ": too many files are open" }
func (noDescriptor) Unwrap() error { return ErrDiskFull }

// IsFull reports whether an error says that the disk has no room, or that no file could be opened because too many are:
// nothing is wrong with the disk.
func IsFull(err error) bool {
	return vfs.IsFull(err) || vfs.NoDescriptor(err)
}

// failUnlessFull is fail, but a full disk is no failure. What was done until then must have been undone.
func (l *Log) failUnlessFull(what string, err error) error {
	if !IsFull(err) {
		return l.fail(what, err)
	}
	if vfs.NoDescriptor(err) {
		l.o.Logger.Error("too many files are open: nothing can be changed until one is closed", "error", err)
		return fmt.Errorf("%s: %w: %w", what, noDescriptor{}, err)
	}
	l.o.Metrics.DiskFull.Add(1)
	if l.full.CompareAndSwap(false, true) {
		l.o.Logger.Error("the disk is full: nothing can be appended until there is room", "error", err)
	}
	return fmt.Errorf("%s: %w: %w", what, ErrDiskFull, err)
}

// roomAgain notes a change that succeeded.
func (l *Log) clearDiskFull() {
	if l.full.Load() && l.full.CompareAndSwap(true, false) {
		l.o.Logger.Info("the disk has room again")
	}
}

// undo takes back what a failed append wrote, and tells how the append failed. An error while it does is final.
func (l *Log) undo(w *write, savepoint segment.Savepoint, what string, cause error) error {
	if !IsFull(cause) {
		return l.fail(what, cause)
	}
	if err := w.segment.Undo(savepoint, w.first.BaseOffset); err != nil {
		return l.fail(what, fmt.Errorf("%w, and undo it: %w", cause, err))
	}
	return l.failUnlessFull(what, cause)
}
