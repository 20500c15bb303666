package dataloss

import (
	"encoding/json"
	"math"
	"path/filepath"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Dir holds a log directory's checkpoints and clean shutdown marker, which show what data its logs should contain.
type Dir struct {
	Clean       bool  // the clean shutdown marker exists
	BrokerEpoch int64 // broker epoch in the marker, or -1
	LocalStarts LocalStarts
	// A checkpoint is empty if its file is missing, and nil if it is unreadable.
	RecoveryPoints, HighWatermarks, StartOffsets, FirstDirty checkpoint.Offsets
}

// ReadDir reads a log directory's checkpoints and clean shutdown marker. It calls onError for each unreadable
// checkpoint, and fails only if the marker cannot be read. The returned checkpoints are valid even then.
func ReadDir(fsys vfs.FS, path string, onError func(file string, err error)) (Dir, error) {
	return ReadDirThrough(nil, fsys, path, onError)
}

// ReadDirThrough is like [ReadDir], but takes the checkpoints from a cache.
func ReadDirThrough(cache *checkpoint.Cache, fsys vfs.FS, path string, onError func(string, error)) (Dir, error) {
	marker, err := checkpoint.ReadCleanShutdown(fsys, path)
	read := func(file string) checkpoint.Offsets {
		entries, err := cache.ReadOffsets(fsys, filepath.Join(path, file))
		if err != nil {
			onError(file, err)
		}
		return entries
	}
	return Dir{
		Clean: marker.Found, BrokerEpoch: marker.BrokerEpoch, LocalStarts: ReadLocalStarts(fsys, path, marker),
		RecoveryPoints: read(checkpoint.RecoveryPointFile), HighWatermarks: read(checkpoint.HighWatermarkFile),
		StartOffsets: read(checkpoint.LogStartOffsetFile), FirstDirty: read(checkpoint.CleanerOffsetFile),
	}, err
}

// Reached returns the highest checkpoint entry of a partition. Only a recovery point or a high watermark makes it
// certain that there was a log, because the other files are not rewritten as often.
func (d *Dir) Reached(tp kafka.TopicPartition) (b Bound) {
	consider := func(file string, entries checkpoint.Offsets) {
		if offset, listed := entries[tp]; listed && (b.File == "" || offset > b.Offset) {
			b.File = file
			b.Offset = offset
		}
	}
	consider(checkpoint.RecoveryPointFile, d.RecoveryPoints)
	consider(checkpoint.HighWatermarkFile, d.HighWatermarks)
	b.Certain = b.File != ""
	consider(checkpoint.LogStartOffsetFile, d.StartOffsets)
	consider(checkpoint.CleanerOffsetFile, d.FirstDirty)
	return b
}

// History is what the cluster metadata shows about a partition.
type History struct {
	Created   bool // the broker must have created its log in this directory by now
	Recreated bool // the checkpoints, which have no topic ids, may describe an earlier topic with the same name
}

// Existed reports whether a partition had a log in this directory, and how far that log reached.
func (d *Dir) Existed(tp kafka.TopicPartition, h History) (reached Bound, existed bool) {
	if !h.Recreated {
		reached = d.Reached(tp)
	}
	return reached, reached.File != "" || h.Created
}

// Log returns a partition's checkpoint entries. The caller adds what it finds in the partition directory.
func (d *Dir) Log(tp kafka.TopicPartition) Log {
	l := Log{Clean: d.Clean, RecoveryPoint: d.RecoveryPoints[tp], HighWatermark: d.HighWatermarks[tp],
		FirstDirty: d.FirstDirty[tp], FirstAtShutdown: d.LocalStarts.Of(tp)}
	l.StartOffset, l.StartListed = d.StartOffsets[tp]
	if d.FirstDirty == nil {
		l.FirstDirty = math.MaxInt64
	}
	return l
}

// LocalStarts records where the local segments of each tiered replica began at a clean shutdown. It is the only way to
// distinguish a first segment that another program removed from one that local retention deleted after its upload.
// Kafka deletes segments without updating this file, so it is valid only together with a clean shutdown marker of the
// same broker epoch.
type LocalStarts struct {
	BrokerEpoch int64            `json:"brokerEpoch"`
	Offsets     map[string]int64 `json:"offsets"` // by the name of the partition directory
}

// ReadLocalStarts returns no offsets if the file is missing, unreadable or from another broker epoch.
func ReadLocalStarts(fsys vfs.FS, path string, marker checkpoint.CleanShutdown) (found LocalStarts) {
	if !marker.Found || marker.BrokerEpoch < 0 {
		return found
	}
	text, err := vfs.ReadFile(fsys, filepath.Join(path, layout.LocalStartsFile))
	if err != nil || json.Unmarshal(text, &found) != nil || found.BrokerEpoch != marker.BrokerEpoch {
		return LocalStarts{}
	}
	return found
}

// Of returns the entry of a partition, or nil.
func (l LocalStarts) Of(tp kafka.TopicPartition) *int64 {
	if offset, listed := l.Offsets[tp.String()]; listed {
		return &offset
	}
	return nil
}
