package segment

import (
	"context"
	"errors"
	"io"
)

// Remote holds the metadata of a segment in object storage, so that a lookup can choose a segment without a request.
//
// Only the offsets [Base, Next) belong to the log. If Clipped is set, the files continue past Next with records that
// are also in another segment or that an unclean election dropped. SizeBytes and LargestTimestamp are then upper
// bounds.
type Remote struct {
	Base, Next       int64
	Clipped          bool
	SizeBytes        int64
	LargestTimestamp int64 // ms; the modification time of the file if no record has a timestamp
	NoAborts         bool  // the transaction index is known to be empty
	Files            RemoteFiles
}

// RemoteFiles opens the files of one remote segment.
type RemoteFiles interface {
	// Open returns a file by its suffix: layout.Log, OffsetIndex, TimeIndex, TxnIndex, KeyIndex, or Snapshot for the
	// producer snapshot at the end of the files. An absent transaction index or key index is an empty file. Canceling ctx
	// interrupts all calls on the file.
	Open(ctx context.Context, suffix string) (RemoteFile, error)
	// String identifies the segment's .log object in messages.
	String() string
}

// ChainedFiles are [RemoteFiles] that can read ahead past the end of their log.
type ChainedFiles interface {
	// Before returns the same files, with read-ahead continuing into the next segment.
	Before(next RemoteFiles) RemoteFiles
}

// RemoteFile is a file of a remote segment, with its original bytes. Downloaded data stays in a cache that all remote
// files share, and a download continues when the caller's context ends.
//
// Every error but io.EOF wraps [ErrRemoteFailed].
type RemoteFile interface {
	// ReadAt downloads the uncached bytes in one request, rounded to small blocks. Sequential reads trigger a growing
	// read-ahead, even across files that are opened later.
	io.ReaderAt
	Size() int64
	// Prefetch downloads the uncached part of [from, to) in one request, and never reads ahead.
	Prefetch(from, to int64) error
}

// ErrRemoteFailed means that a read from object storage failed. It never indicates corruption of the log.
var ErrRemoteFailed = errors.New("remote storage failed")

// ErrRemoteUnusable accompanies [ErrRemoteFailed] if the object is missing, corrupt or archived, so that a retry would
// not help.
var ErrRemoteUnusable = errors.New("unusable object")
