package verify

import (
	"cmp"
	"slices"

	"tidemark/internal/offline/target"
)

// Severity ranks findings.
type Severity string

// The severities.
const (
	Error   Severity = "error"   // records are lost or hidden, responses are wrong, or a broker will not start
	Warning Severity = "warning" // responses are correct, but slow or at risk, or the next startup changes the directory
	Note    Severity = "note"    // harmless
)

// Severities lists the worst severity first.
var Severities = []Severity{Error, Warning, Note}

// Kind classifies a finding. The values are part of the output and must not change.
type Kind string

// The kinds of findings.
const (
	BadBatch     Kind = "bad-batch"        // bytes inside a log that are not a batch
	BadChecksum  Kind = "wrong-checksum"   // a batch whose bytes changed
	BadRecords   Kind = "bad-records"      // the checksum is correct, but the records contradict the header
	TornTail     Kind = "torn-tail"        // the last batch is incomplete
	ZeroTail     Kind = "zero-tail"        // zeros after the last batch
	GarbageTail  Kind = "garbage-tail"     // other bytes after the last batch
	OffsetOrder  Kind = "offset-order"     // a batch repeats offsets or goes back
	OffsetRange  Kind = "offset-range"     // a batch is outside its segment's offset range
	OffsetGap    Kind = "offset-gap"       // offsets without records in a log that was never compacted
	WrongMaximum Kind = "wrong-maximum"    // the header's largest timestamp differs from the records'
	FutureTime   Kind = "future-timestamp" // a producer's clock was ahead

	IndexMissing    Kind = "index-missing"     // no .index beside a .log
	IndexTorn       Kind = "index-torn"        // the last entry is incomplete
	IndexZeros      Kind = "index-zero-filled" // entries that were never written
	IndexEntry      Kind = "index-entry"       // an entry that does not match the log
	IndexSparse     Kind = "index-sparse"      // a part of the log without entries
	TimeMissing     Kind = "timeindex-missing"
	TimeTorn        Kind = "timeindex-torn"
	TimeZeros       Kind = "timeindex-zero-filled"
	TimeEntryWrong  Kind = "timeindex-entry"
	TimeShort       Kind = "timeindex-short" // the segment's largest timestamp has no entry
	TxnTorn         Kind = "txnindex-torn"
	TxnMissing      Kind = "txnindex-missing" // an aborted transaction has no entry
	TxnEntryWrong   Kind = "txnindex-entry"
	TxnUndecided    Kind = "transaction-undecided" // a broker has found that a marker may be lost
	SnapshotMissing Kind = "snapshot-missing"
	SnapshotCorrupt Kind = "snapshot-corrupt"
	SnapshotStale   Kind = "snapshot-stale" // the snapshot contradicts the log
	EpochsMissing   Kind = "epochs-missing"
	EpochsWrong     Kind = "epochs-wrong"

	Orphan              Kind = "orphan-file"   // an index without its log
	Leftover            Kind = "leftover-file" // left by an interrupted deletion, compaction or write
	Strange             Kind = "strange-file"  // not written by a broker
	SegmentEmpty        Kind = "segment-empty" // the log is empty, but its indexes have entries
	MetadataWrong       Kind = "partition-metadata"
	NotAssigned         Kind = "not-assigned" // a directory that the cluster's metadata does not know
	CheckpointBad       Kind = "checkpoint-malformed"
	CheckpointBeyondLog Kind = "checkpoint-beyond-log"
	FolderName          Kind = "folder-name"

	PartitionMissing Kind = "partition-missing" // an expected partition has no directory or no segment
	SegmentMissing   Kind = "segment-missing"   // the log begins later than it should
	RecordsMissing   Kind = "records-missing"   // the log ends earlier than it should
	MetadataMissing  Kind = "metadata-missing"  // the metadata log of a node, or a part of it
	FolderEmpty      Kind = "folder-empty"      // no segment, and no evidence that there was one
	LinkBroken       Kind = "link-broken"       // a link to a directory or file that cannot be reached
)

// changedBytes lists the kinds that mean that the bytes of a log are corrupt.
var changedBytes = []Kind{BadBatch, BadChecksum, BadRecords, OffsetOrder, OffsetRange}

// Finding describes one problem.
type Finding struct {
	Type      string   `json:"type"` // "finding"
	Severity  Severity `json:"severity"`
	Kind      Kind     `json:"kind"`
	Topic     string   `json:"topic,omitempty"`
	Partition int32    `json:"partition"`
	File      string   `json:"file"`
	Pos       int64    `json:"position"` // byte position, or -1 for the whole file
	Bytes     int64    `json:"bytes,omitempty"`
	Offset    int64    `json:"offset"` // offset of the affected record, or -1
	What      string   `json:"what"`
	Breaks    string   `json:"breaks"` // the effect on users
	Repair    string   `json:"repair"` // the remedy
	// Count is the number of findings of this kind in the file, including this one.
	Count int64 `json:"count"`

	Base     int64 `json:"-"` // the segment's base offset, for repair; -1 if none
	Evidence bool  `json:"-"` // repair must keep the file, because it is evidence of missing records

	missing int64 // upper bound of the missing records, 0 if unknown
}

// findings collects the findings of one segment or directory. It keeps the first for each kind and file and counts the
// rest, so that a badly corrupt file does not flood the output.
type findings struct {
	target target.Target
	list   []Finding
}

func (f *findings) add(n Finding) *Finding {
	for i := range f.list {
		if f.list[i].Kind == n.Kind && f.list[i].File == n.File {
			f.list[i].Count++
			f.list[i].missing += n.missing
			return &f.list[i]
		}
	}
	n.Type = "finding"
	n.Topic = f.target.Topic
	n.Partition = f.target.Partition
	n.Count = 1
	f.list = append(f.list, n)
	return &f.list[len(f.list)-1]
}

// sorted returns the findings ordered by file and position.
func (f *findings) sorted() []Finding {
	slices.SortStableFunc(f.list, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Pos, b.Pos))
	})
	return f.list
}

// errorIn returns an error about a whole file or directory.
func errorIn(t target.Target, k Kind, file, what, breaks, repair string) Finding {
	return Finding{Type: "finding", Severity: Error, Kind: k, Topic: t.Topic, Partition: t.Partition, File: file,
		Pos: -1, Offset: -1, Base: -1, Count: 1, What: what, Breaks: breaks, Repair: repair}
}
