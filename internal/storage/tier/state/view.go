package state

import (
	"sort"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/tier"
)

// Log is what the rules need to know about a replica's log.
type Log struct {
	Epochs []checkpoint.EpochEntry
	// Start is the log start offset, and LocalStart the first offset at or above it that the replica has itself.
	Start, LocalStart, End int64
}

// View is a partition's metadata as one log sees it.
type View struct {
	Log
	// Pieces is the log's [Lineage], without what lies wholly below the log start offset.
	Pieces []Piece

	partition *Partition
}

// View returns the partition as l sees it.
func (p *Partition) View(l Log) View {
	v := View{Log: l, Pieces: Lineage(p.Finished(), l.Epochs, l.End), partition: p}
	v.Pieces = v.Pieces[v.find(l.Start):]
	return v
}

// find returns the index of the first piece that ends after offset.
func (v View) find(offset int64) int {
	return sort.Search(len(v.Pieces), func(i int) bool { return v.Pieces[i].Next > offset })
}

// CopiedFrom returns the first offset at or above offset that has no complete copy.
func (v View) CopiedFrom(offset int64) int64 {
	for _, p := range v.Pieces[v.find(offset):] {
		if p.Segment.StartOffset > offset {
			break
		}
		offset = p.Next
	}
	return offset
}

// Uncopied returns the offset at which copying goes on. Kafka goes on after [Partition.Highest], which skips records
// whose copies were deleted while tiering was off.
func (v View) Uncopied() int64 { return v.CopiedFrom(v.LocalStart) }

// Head returns the first offset that either tier has. A leader raises the log start offset to it, because a former
// leader may have deleted segments before this replica heard of the new start.
//
// If no deletion explains the records that are missing before it, lost is true. They are then probably still in the
// store, and the metadata topic or the log's leader epochs have lost them. The leader must keep the log start offset,
// and delete nothing.
//
// Kafka: RemoteLogManager.findLogStartOffset.
func (v View) Head() (offset int64, lost bool) {
	offset = v.LocalStart
	if len(v.Pieces) > 0 {
		offset = min(offset, v.Pieces[0].Segment.StartOffset)
	}
	if offset <= v.Start {
		return v.Start, false
	}
	if v.beforeEpochs(offset) {
		return offset, true
	}
	// The epochs are cut at the log start offset, and reach the disk before its checkpoint does.
	cut := len(v.Epochs) > 0 && v.Epochs[0].StartOffset >= offset
	return offset, !cut && latestEnd(v.partition.deleted, v.Epochs, v.End) < offset
}

// beforeEpochs reports whether a complete copy has offsets between the log start and head that the log's epochs do not
// reach. That is so if the epochs were lost, and rebuilt from the local segments.
func (v View) beforeEpochs(head int64) bool {
	if len(v.Epochs) > 0 {
		head = min(head, v.Epochs[0].StartOffset)
	}
	for s := range v.partition.All() {
		if s.StartOffset >= head || head <= v.Start {
			break
		}
		if s.State == tier.CopyFinished && s.EndOffset >= v.Start {
			return true
		}
	}
	return false
}
