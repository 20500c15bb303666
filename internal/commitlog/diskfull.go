package commitlog

import (
	"fmt"

	"tidemark/internal/segment"
	"tidemark/vfs"
)

// ErrDiskFull is wrapped by the error of a change that ran out of disk space. The log is unchanged and stays usable, so
// the caller can retry later. It wraps [ErrFailed] because both map to KAFKA_STORAGE_ERROR.
var ErrDiskFull = fmt.Errorf("%w: the disk is full", ErrFailed)

// noDescriptor reports a lack of file descriptors. It wraps [ErrDiskFull] because callers handle both alike.
type noDescriptor struct{}

func (noDescriptor) Error() string { return ErrFailed.Error() + ": too many files are open" }
func (noDescriptor) Unwrap() error { return ErrDiskFull }

// IsFull reports whether err means a lack of disk space or of file descriptors, rather than a broken disk.
func IsFull(err error) bool {
	return vfs.IsFull(err) || vfs.NoDescriptor(err)
}

// failUnlessFull is like fail, but leaves the log usable if [IsFull] holds. The caller must have undone its change.
func (l *Log) failUnlessFull(what string, err error) error {
	if !IsFull(err) {
		return l.fail(what, err)
	}
	if vfs.NoDescriptor(err) {
		l.o.Logger.Error("too many files are open: changes fail until one is closed; raise ulimit -n", "error", err)
		return fmt.Errorf("%s: %w: %w", what, noDescriptor{}, err)
	}
	l.o.Metrics.DiskFull.Add(1)
	if l.full.CompareAndSwap(false, true) {
		l.o.Logger.Error("the disk is full: appends fail until space is freed", "error", err)
	}
	return fmt.Errorf("%s: %w: %w", what, ErrDiskFull, err)
}

func (l *Log) clearDiskFull() {
	if l.full.Load() && l.full.CompareAndSwap(true, false) {
		l.o.Logger.Info("the disk has free space again")
	}
}

// undo handles a failed write. If the disk was full, it returns the segment to the savepoint. Any other cause, or an
// error during the undo, fails the log.
func (l *Log) undo(w *write, savepoint segment.Savepoint, what string, cause error) error {
	if !IsFull(cause) {
		return l.fail(what, cause)
	}
	if err := w.segment.Undo(savepoint, w.first.BaseOffset); err != nil {
		return l.fail(what, fmt.Errorf("%w; undoing the append failed too: %w", cause, err))
	}
	return l.failUnlessFull(what, cause)
}
