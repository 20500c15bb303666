package verify

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// dirCheck checks a partition directory as a whole: file names, the small files, and how the segments fit together.
type dirCheck struct {
	fs      vfs.FS
	target  target.Target
	listing *rawlog.Listing
	finds   findings
	inUse   bool
	epochs  []checkpoint.EpochEntry
	// epochsKnown is true if the leader epoch checkpoint exists, even if it is malformed.
	epochsKnown bool
	pause       func() error // waits before a directory in use is checked again
	// tidied is true if a broker will remove leftover files, and swapped if it will complete a pending swap of segments.
	// Such files are then not reported. No broker does either for a partition directory outside a log directory.
	tidied, swapped bool
}

func (c *dirCheck) add(s Severity, k Kind, name string, offset int64, what, breaks, repair string) {
	c.finds.add(Finding{
		Severity: s, Kind: k, File: filepath.Join(c.target.Dir, name), Pos: -1, Offset: offset,
		What: what, Breaks: breaks, Repair: repair, Base: -1,
	})
}

// checkPartitionDir checks everything except the segments.
func checkPartitionDir(fsys vfs.FS, t target.Target, f *rawlog.Listing, dir *dirState, inUse bool,
	s *target.Settings) (*dirCheck, error) {
	c := &dirCheck{fs: fsys, target: t, listing: f, finds: findings{target: t}, inUse: inUse,
		tidied: inUse || dir != nil, swapped: inUse || dir != nil && !dir.Clean}
	if t.Segments != nil {
		return c, c.readEpochs()
	}
	for _, name := range f.Others {
		c.otherFile(name)
	}
	c.orphans()
	if err := c.readEpochs(); err != nil {
		return nil, err
	}
	if err := c.checkTopicID(s); err != nil {
		return nil, err
	}
	return c, c.checkSnapshots()
}

// otherFile checks a file that is neither part of a segment nor a producer snapshot.
func (c *dirCheck) otherFile(name string) {
	_, kind, numbered := layout.ParseFile(name)
	switch marks := layout.ParseUndecided(name); {
	case marks != nil:
		c.add(Note, TxnUndecided, name, marks[0].From, fmt.Sprintf("undecided transaction: a broker found corrupt or "+
			"missing batches before offset %d, which may have included its marker", marks[0].To),
			"read_committed consumers, compaction and uploads stop here",
			"none: the broker removes this file once the log is repaired, or the loss is accepted")
	case rawlog.IsUnnumberedFile(name), strings.HasPrefix(name, "cut-"),
		c.target.Topic == kafka.MetadataTopic && isMetadataSnapshot(name):
	case strings.HasSuffix(name, segment.DeletedSuffix):
		if !c.tidied {
			c.add(Note, Leftover, name, -1, "leftover file: it was waiting to be deleted when the broker stopped",
				"nothing; it takes space until the next startup, which removes it",
				"none: rename it back if its records should not have been deleted")
		}
	case strings.HasSuffix(name, segment.CleanedSuffix) && numbered:
		if !c.tidied {
			c.add(Note, Leftover, name, -1, "leftover file: the output of a compaction that was not completed",
				"nothing; it takes space until the next startup, which removes it", "none")
		}
	case strings.HasSuffix(name, segment.SwapSuffix) && numbered && layout.KnownSuffix(kind):
		if !c.swapped {
			c.add(Warning, Leftover, name, -1,
				"interrupted compaction: the compacted segments have not replaced the originals yet",
				"the next startup completes it: it puts this file in place and removes the segments whose offsets it covers",
				"none: the next startup does it")
		}
	case strings.HasSuffix(name, ".tmp"), strings.HasSuffix(name, ".part"):
		if !c.tidied {
			c.add(Note, Leftover, name, -1, "leftover file: a write was not completed", "nothing; brokers ignore it", "none")
		}
	default:
		c.add(Note, Strange, name, -1, "unknown file: neither Kafka nor Tidemark writes such a file",
			"nothing; brokers ignore it", "none")
	}
}

// resolvedBySwap reports whether a finding is about a missing index that a broker will put in place. A compaction
// renames the files of a segment one by one.
func (c *dirCheck) resolvedBySwap(f Finding) bool {
	return c.swapped && slices.Contains([]Kind{IndexMissing, TimeMissing, TxnMissing}, f.Kind) &&
		slices.Contains(c.listing.Others, filepath.Base(f.File)+segment.SwapSuffix)
}

// orphans reports indexes without a log. If such an index has entries, records are missing.
func (c *dirCheck) orphans() {
	for _, base := range c.listing.Bases() {
		kinds := c.listing.Files[base]
		if len(c.listing.Logs) == 0 || kinds.Has(layout.Log) || replaced(c.listing.Others, base, base+1) {
			continue
		}
		var all []Finding
		for _, kind := range []string{layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex} {
			if !kinds.Has(kind) {
				continue
			}
			f := Finding{
				Severity: Error, Kind: Orphan, File: filepath.Join(c.target.Dir, layout.FileName(base, kind)), Pos: -1,
				Offset: base, What: "orphaned index: it is empty and has no log file", Base: -1,
				Breaks: "nothing; the next startup removes the index", Repair: "remove it",
			}
			if c.hasEntries(f.File, kind) {
				f.What = "the log file is missing: this index shows that it contained records"
				f.Evidence = true
				f.Breaks = fmt.Sprintf("the records from offset %d on are not in this copy; the next startup removes the index",
					base)
				f.Repair = copyMissing
				all = nil
			}
			all = append(all, f)
			if f.Evidence {
				break
			}
		}
		for _, f := range all {
			c.finds.add(f)
		}
	}
}

// hasEntries reports whether an index has an entry that is not zero.
func (c *dirCheck) hasEntries(name, kind string) bool {
	width := int64(index.OffsetEntrySize)
	switch kind {
	case layout.TimeIndex:
		width = index.TimeEntrySize
	case layout.TxnIndex:
		width = index.TxnEntrySize
	}
	r, err := rawlog.OpenIndex(c.fs, name, width)
	if err != nil {
		return true
	}
	defer r.Close()
	return r.Entries > 0
}

const epochsRepair = "rebuild it from the batches"

// readEpochs reads the leader epochs without creating the file. A missing file is left to missingEpochs, because only
// the batches show whether it is needed.
func (c *dirCheck) readEpochs() error {
	name := filepath.Join(c.target.Dir, checkpoint.LeaderEpochFile)
	if _, err := c.fs.Stat(name); err != nil {
		return rawlog.IgnoreAbsent(err)
	}
	epochs, err := checkpoint.OpenLeaderEpochs(c.fs, name)
	if malformed, ok := errors.AsType[*checkpoint.MalformedError](err); ok {
		c.add(Error, EpochsWrong, checkpoint.LeaderEpochFile, -1,
			"malformed leader epoch checkpoint: "+malformed.Reason+": "+malformed.Text,
			"Kafka takes the log directory offline when it opens the partition", epochsRepair)
		c.epochsKnown = true
		return nil
	}
	if err != nil {
		return err
	}
	c.epochs = epochs.Entries()
	c.epochsKnown = true
	return nil
}

// checkTopicID checks partition.metadata. If there is a metadata log and no broker is changing it, the topic id must
// match that log.
func (c *dirCheck) checkTopicID(s *target.Settings) error {
	id, err := checkpoint.ReadPartitionMetadata(c.fs, filepath.Join(c.target.Dir, checkpoint.PartitionMetadataFile))
	var malformed *checkpoint.MalformedError
	switch {
	case errors.As(err, &malformed):
		c.add(Error, MetadataWrong, checkpoint.PartitionMetadataFile, -1, malformed.Error(),
			"Kafka takes the log directory offline when it opens the partition", metadataRepair)
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return c.missingTopicID()
	case err != nil || s == nil || c.target.LogDir == "" || c.target.State != layout.Live || c.inUse ||
		c.target.IsMetadata():
		return err
	}
	known, ok := s.TopicID(c.target)
	switch {
	case ok && known != id:
		c.add(Error, NotAssigned, checkpoint.PartitionMetadataFile, -1,
			fmt.Sprintf("topic id mismatch: the partition has the id %s, but the metadata log has a topic of that name with "+
				"the id %s",
				id.String(), known.String()),
			"Kafka starts, but cannot apply the metadata, so clients find no topics",
			"none: the partition directory may belong to an earlier topic with this name; move it away")
	case !ok && s.Metadata(c.target.LogDir).Complete:
		c.add(Warning, NotAssigned, checkpoint.PartitionMetadataFile, -1,
			"unknown topic: the metadata log has no topic of that name",
			"the next startup renames the partition directory to *-stray, and clients cannot read it", "none")
	}
	return nil
}

const metadataRepair = "rewrite it if the metadata log has the topic's id"

// missingTopicID reports a partition directory without a topic id in the directory of a KRaft node.
//
// Kafka 4.3.1's LogManager treats such a directory as a stray and creates a new one.
func (c *dirCheck) missingTopicID() error {
	if c.target.LogDir == "" || c.target.State != layout.Live || c.inUse || c.target.IsMetadata() ||
		len(c.listing.Logs) == 0 {
		return nil
	}
	_, err := checkpoint.ReadMetaProperties(c.fs, filepath.Join(c.target.LogDir, checkpoint.MetaPropertiesFile))
	if err != nil {
		return nil //nolint:nilerr // not a KRaft node's directory; checkLogDir reports a malformed file
	}
	c.add(Error, MetadataWrong, checkpoint.PartitionMetadataFile, -1, "there is no "+checkpoint.PartitionMetadataFile,
		"Kafka's next startup renames the partition directory to *-stray and recreates the partition empty",
		metadataRepair)
	return nil
}

// checkSnapshots decodes the producer snapshots.
func (c *dirCheck) checkSnapshots() error {
	for i, at := range c.listing.Snapshots {
		if c.inUse && i == len(c.listing.Snapshots)-1 {
			return nil // the broker may still be writing it
		}
		_, err := rawlog.ReadSnapshot(c.fs, c.target.Dir, at)
		var corrupt *producerstate.CorruptSnapshotError
		switch {
		case errors.As(err, &corrupt):
			c.add(Warning, SnapshotCorrupt, producerstate.SnapshotName(at), at, "corrupt producer snapshot: "+corrupt.Reason,
				"the next startup removes it and reads the log from the previous snapshot, which takes time",
				"rebuild it from the log")
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	return nil
}
