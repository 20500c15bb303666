package segment

import (
	"context"
	"errors"
	"io"
)

// Remote describes a segment that lies in a store of objects, so that choosing it costs no request.
//
// Only the offsets [Base, Next) belong to the log. If Cut is set, the files go on past Next, with records that another
// segment has too or that an unclean election has dropped. SizeBytes and LargestTimestamp are then upper bounds.
type Remote struct {
	Base, Next       int64
	Cut              bool
	SizeBytes        int64
	LargestTimestamp int64 // ms; the modification time of the file if no record has a timestamp
	NoAborts         bool  // the transaction index is known to be empty
	Files            RemoteFiles
}

// RemoteFiles opens the files of one remote segment.
type RemoteFiles interface {
	// Open returns a file by its suffix: layout.Log, OffsetIndex, TimeIndex, TxnIndex, or Snapshot for the producer
	// snapshot at the end of the files. An absent transaction index is an empty file. Every call of the file ends when
	// ctx does.
	Open(ctx context.Context, suffix string) (RemoteFile, error)
	// String names the segment's log in the store, for messages.
	String() string
}

// ChainedFiles are [RemoteFiles] that can read ahead past the end of their log.
type ChainedFiles interface {
	// Before returns the same files, but what reads ahead in their log goes on in the log of next.
	Before(next RemoteFiles) RemoteFiles
}

// RemoteFile is a file of a remote segment, with its original bytes. What it downloads stays in a cache that all
// remote files share, and a download goes on when the caller's context ends.
//
// Every error but io.EOF wraps [ErrRemoteFailed].
type RemoteFile interface {
	// ReadAt downloads what the cache lacks, rounded to small blocks, in one request. Reads that go on in order, also
	// through files opened later, download ahead by a growing amount.
	io.ReaderAt
	Size() int64
	// Prefetch downloads what the cache lacks of [from, to) in one request, and never reads ahead.
	Prefetch(from, to int64) error
}

// ErrRemoteFailed says that the store did not deliver. It says nothing about the log, so it is never damage.
var ErrRemoteFailed = errors.New("remote storage failed")
