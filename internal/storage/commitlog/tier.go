package commitlog

import (
	"errors"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/segment"
)

// Tier knows which segments of a node's logs lie in remote storage.
type Tier interface {
	// Copied answers from memory and never waits. It may be called with any lock of the log. It returns
	// [ErrTierUnknown] until it has read the metadata of the partition.
	Copied(History) (Copied, error)
}

// History is what decides which remote segments belong to a log.
type History struct {
	Topic     string
	TopicID   kafka.UUID
	Partition int32
	Epochs    []checkpoint.EpochEntry
	End       int64
}

// Copied is the remote part of a log. Nobody changes its slice.
type Copied struct {
	// Segments are the complete copies, oldest first and without overlaps. There may be gaps between them, and they may
	// lie below the log start offset or have a local copy.
	Segments []segment.Remote
	// Highest is the highest offset that was ever copied under the log's epochs, or -1.
	Highest int64
}

var (
	// ErrRemote says that the answer may lie in remote storage. The caller gives up its locks and asks [Reader.Tiers].
	ErrRemote = errors.New("the records are in remote storage")
	// ErrTierUnknown says that the node does not know yet what is in remote storage.
	ErrTierUnknown = errors.New("the metadata of remote storage is not loaded yet")
)

// Tiered reports whether records from the log start offset on may lie in remote storage alone.
func (r *Reader) Tiered() bool { return r.cfg.Load().RemoteStorageEnable }

// LocalStartOffset returns the first offset that readers get without remote storage.
func (r *Reader) LocalStartOffset() int64 { return max(r.StartOffset(), r.FirstBaseOffset()) }
