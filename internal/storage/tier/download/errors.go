package download

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier/bucket"
)

// ErrCorrupt means that an object was downloaded, but is corrupt or truncated.
var ErrCorrupt = errors.New("corrupt object")

// Corrupt wraps an error so that it matches [ErrCorrupt], without changing its message.
func Corrupt(cause error) error { return corruptError{cause} }

type corruptError struct{ error }

func (corruptError) Is(target error) bool { return target == ErrCorrupt }

// truncatedError turns a premature EOF into an ErrCorrupt. Store errors are returned unchanged, even if they wrap EOF.
func truncatedError(err error, to int64) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF { //nolint:errorlint // only the bare errors mean a regular end
		return Corrupt(fmt.Errorf("the object ends before byte %d, so it is shorter than its manifest says", to))
	}
	return err
}

// Failed returns the error for an object that could not be read. It matches [segment.ErrRemoteFailed].
func Failed(shown string, cause error) error { return &readError{shown, cause} }

type readError struct {
	shown string
	cause error
}

func (e *readError) Error() string {
	if _, named := errors.AsType[*bucket.Error](e.cause); named {
		return fmt.Sprintf("%v: %v", segment.ErrRemoteFailed, e.cause)
	}
	return fmt.Sprintf("%v: %s: %v", segment.ErrRemoteFailed, e.shown, e.cause)
}

// Is hides the causes that a reader of local files would mistake for corruption or for a file to rebuild.
func (e *readError) Is(target error) bool {
	switch target {
	case segment.ErrRemoteFailed:
		return true
	case segment.ErrRemoteUnusable:
		return errors.Is(e.cause, ErrCorrupt) || errors.Is(e.cause, bucket.ErrNotFound) ||
			errors.Is(e.cause, bucket.ErrArchived)
	case io.EOF, io.ErrUnexpectedEOF, fs.ErrNotExist:
		return false
	}
	return errors.Is(e.cause, target)
}
