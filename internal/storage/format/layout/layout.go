// Package layout formats and parses the names of directories and files in a log directory. No other package parses
// them.
package layout

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"tidemark/internal/kafka"
)

// MetadataDir is the directory of the metadata log.
const MetadataDir = kafka.MetadataTopic + "-0"

// RemoteCacheDir holds copies of indexes for tiered storage. It is not a partition.
const RemoteCacheDir = "remote-log-index-cache"

// State is the state of a partition directory, as given by the suffix of its name.
type State string

// The states of a directory. Except for Live, the state is a name suffix: topic-0.<32 hex digits>-delete.
const (
	Live    State = ""
	Deleted State = "delete" // the files are waiting to be removed
	Future  State = "future" // a future replica: the target of a move between log directories
	Stray   State = "stray"  // the cluster does not assign the partition to this node
)

// maxDirName is the longest name that common file systems accept, in bytes.
const maxDirName = 255

// PartitionDir is the parsed name of a partition directory.
type PartitionDir struct {
	Topic     string
	Partition int32
	State     State
}

// ParsePartitionDir reads the name of a partition directory. Topics may contain dashes and dots, so the last dash
// separates the partition.
func ParsePartitionDir(name string) (f PartitionDir, ok bool) {
	for _, state := range []State{Deleted, Future, Stray} {
		if rest, found := strings.CutSuffix(name, "-"+string(state)); found {
			dot := strings.LastIndexByte(rest, '.')
			if dot < 0 {
				return PartitionDir{State: state}, false
			}
			name = rest[:dot]
			f.State = state
			break
		}
	}
	dash := strings.LastIndexByte(name, '-')
	if dash <= 0 {
		return f, false
	}
	id, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if err != nil || id < 0 {
		return f, false
	}
	f.Topic = name[:dash]
	f.Partition = int32(id)
	return f, true
}

// Name returns the name of the directory. The UUID is included unless the directory is live. As in Kafka,
// the topic of a deleted or stray directory is shortened if the name would be too long for the file system.
func (f PartitionDir) Name(unique kafka.UUID) string {
	if f.State == Live {
		return fmt.Sprintf("%s-%d", f.Topic, f.Partition)
	}
	suffix := fmt.Sprintf("-%d.%s-%s", f.Partition, hex.EncodeToString(unique[:]), f.State)
	topic := f.Topic
	if room := maxDirName - len(suffix); f.State != Future && len(topic) > room {
		topic = topic[:room]
	}
	return topic + suffix
}

// Suffixes of the files in a partition directory, after the base offset.
const (
	Log         = ".log"
	OffsetIndex = ".index"
	TimeIndex   = ".timeindex"
	TxnIndex    = ".txnindex"
	Snapshot    = ".snapshot"
)

// FileName returns the name of a segment's file or of a producer snapshot.
func FileName(base int64, suffix string) string {
	digits := strconv.FormatInt(base, 10)
	return "00000000000000000000"[:max(0, 20-len(digits))] + digits + suffix
}

// ParseFile splits a name of 20 digits and a suffix, which begins with a dot.
func ParseFile(name string) (base int64, suffix string, ok bool) {
	digits, _, found := strings.Cut(name, ".")
	if !found || len(digits) != 20 || strings.Trim(digits, "0123456789") != "" {
		return 0, "", false
	}
	base, err := strconv.ParseInt(digits, 10, 64)
	return base, name[len(digits):], err == nil
}

// Suffixes of Tidemark's own files for a segment.
const (
	Summary  = ".summary"
	KeyIndex = ".keyindex"
)

// ownPrefix precedes the base offset in those files, so that patterns for Kafka's files do not match them.
const ownPrefix = "tidemark."

// OwnFileName returns the name of one of Tidemark's own files for a segment.
func OwnFileName(base int64, suffix string) string { return ownPrefix + FileName(base, suffix) }

// SummaryName returns the file name of a segment's timestamp summary.
func SummaryName(base int64) string { return OwnFileName(base, Summary) }

// KeyIndexName returns the file name of a segment's key index.
func KeyIndexName(base int64) string { return OwnFileName(base, KeyIndex) }

// ParseOwnFile splits the name of a timestamp summary or a key index.
func ParseOwnFile(name string) (base int64, suffix string, ok bool) {
	rest, prefixed := strings.CutPrefix(name, ownPrefix)
	if !prefixed {
		return 0, "", false
	}
	base, suffix, ok = ParseFile(rest)
	return base, suffix, ok && (suffix == Summary || suffix == KeyIndex)
}

// Files with fixed names.
const (
	LockFile              = ".lock"                            // in a log directory; locked by a running broker
	CleanShutdownFile     = ".kafka_cleanshutdown"             // in a log directory
	BootstrapFile         = "bootstrap.checkpoint"             // in a log directory
	MetaPropertiesFile    = "meta.properties"                  // in a log directory
	RecoveryPointFile     = "recovery-point-offset-checkpoint" // in a log directory
	SyncedReplicasFile    = "tidemark.synced-replicas"         // in a log directory of data format 5 or 6
	SyncedLogsFile        = "tidemark.synced-logs"             // in a log directory
	LocalStartsFile       = "tidemark.local-starts"            // in a log directory
	RemoteCheckedFile     = "tidemark.remote-checked"          // in a log directory
	RehearsalFile         = "tidemark.rehearsal"               // in a log directory
	ConventionFile        = "tidemark.image-convention"        // in a log directory
	RemoteDeletionsFile   = "tidemark.remote-deletions"        // in a log directory
	LeaderEpochFile       = "leader-epoch-checkpoint"          // in a partition directory
	PartitionMetadataFile = "partition.metadata"               // in a partition directory
	MetadataCommitFile    = "tidemark.committed"               // in MetadataDir
	MetadataRepairFile    = "tidemark.repair"                  // in MetadataDir
	QuorumStateFile       = "quorum-state"                     // in MetadataDir
)

// MetadataSnapshot is the suffix of a snapshot of the metadata log.
const MetadataSnapshot = ".checkpoint"

// ParseMetadataSnapshot splits the name of a snapshot in MetadataDir. suffix is the rest after ".checkpoint": empty
// for a usable snapshot, otherwise for example ".part" or ".deleted".
func ParseMetadataSnapshot(name string) (end int64, epoch int32, suffix string, ok bool) {
	id, suffix, found := strings.Cut(name, MetadataSnapshot)
	endText, epochText, _ := strings.Cut(id, "-")
	if !found || len(endText) != 20 || len(epochText) != 10 {
		return 0, 0, "", false
	}
	offset, endErr := strconv.ParseUint(endText, 10, 63)
	e, epochErr := strconv.ParseUint(epochText, 10, 31)
	if endErr != nil || epochErr != nil {
		return 0, 0, "", false
	}
	return int64(offset), int32(e), suffix, true
}

// MetadataSnapshotName returns the name of the snapshot that holds the records before end. epoch is the leader epoch
// of the last of them.
func MetadataSnapshotName(end int64, epoch int32) string {
	return fmt.Sprintf("%020d-%010d%s", end, epoch, MetadataSnapshot)
}

const startMarkerPrefix = "tidemark.log-start."

// StartMarkerName returns the name of the empty file that stores a log start offset on a full disk.
func StartMarkerName(offset int64) string { return startMarkerPrefix + strconv.FormatInt(offset, 10) }

// ParseStartMarker returns the log start offset in the name of a start marker.
func ParseStartMarker(name string) (offset int64, ok bool) {
	return parseMarker(name, startMarkerPrefix)
}

func parseMarker(name, prefix string) (offset int64, ok bool) {
	digits, ok := strings.CutPrefix(name, prefix)
	if !ok {
		return 0, false
	}
	offset, err := strconv.ParseInt(digits, 10, 64)
	return offset, err == nil && digits == strconv.FormatInt(offset, 10)
}

// ManifestFile lists the segments that a replica should have.
const ManifestFile = "tidemark.segments"

const holeMarkerPrefix = "tidemark.missing."

// DiscardedHole is the content of a hole marker if "tidemark log repair", or the crash recovery of release 0.6.0, has
// discarded the records. Other markers are empty.
const DiscardedHole = "discarded\n"

// HoleMarkerName returns the name of the file that marks the segment at an offset as incomplete.
func HoleMarkerName(offset int64) string { return holeMarkerPrefix + strconv.FormatInt(offset, 10) }

// ParseHoleMarker returns the offset in the name of a hole marker.
func ParseHoleMarker(name string) (offset int64, ok bool) { return parseMarker(name, holeMarkerPrefix) }

// Undecided is a range of offsets [From, To) in which the outcome of a transaction may be unknown. It begins at the
// first offset of an open transaction, and ends after corrupt or missing batches that may have included its marker.
type Undecided struct{ From, To int64 }

const undecidedFormat = "tidemark.undecided.%d-%d"

// Name returns the name of the empty file that records the range.
func (u Undecided) Name() string { return fmt.Sprintf(undecidedFormat, u.From, u.To) }

// ParseUndecided returns the ranges that some of the names record.
func ParseUndecided(names ...string) (ranges []Undecided) {
	for _, name := range names {
		var u Undecided
		if _, err := fmt.Sscanf(name, undecidedFormat, &u.From, &u.To); err == nil && name == u.Name() {
			ranges = append(ranges, u)
		}
	}
	return ranges
}

// ParseCutName splits the name of a file with bytes that were cut from a segment, such as
// cut-00000000000000000100.log.4096, into the base offset of the segment and the position of the bytes. A second number
// follows if the name was in use.
func ParseCutName(name string) (base, pos int64, ok bool) {
	rest, isCut := strings.CutPrefix(name, "cut-")
	if !isCut {
		return 0, 0, false
	}
	base, suffix, _ := ParseFile(rest)
	numbers, isLog := strings.CutPrefix(suffix, Log+".")
	first, _, _ := strings.Cut(numbers, ".")
	pos, err := strconv.ParseInt(first, 10, 64)
	return base, pos, isLog && err == nil && strings.Trim(numbers, "0123456789.") == ""
}
