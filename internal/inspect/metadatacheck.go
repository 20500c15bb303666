package inspect

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"tidemark/internal/checkpoint"
	"tidemark/internal/metadata"
	"tidemark/vfs"
)

const quorumStateFile = "quorum-state"

// checkMetadata checks what only the folder of a metadata log has: snapshots, and the state of the quorum.
func (c *folderCheck) checkMetadata() error {
	for _, name := range c.folder.others {
		if strings.HasSuffix(name, ".checkpoint") {
			if err := c.checkBatches(name); err != nil {
				return err
			}
		}
	}
	data, err := vfs.ReadFile(c.fs, filepath.Join(c.target.Dir, quorumStateFile))
	if err != nil {
		return ignoreAbsent(err) // it is made anew
	}
	var state struct {
		LeaderEpoch *int32 `json:"leaderEpoch"`
		Version     *int16 `json:"data_version"`
	}
	err = json.Unmarshal(data, &state)
	what := "the leader epoch or the version is missing"
	switch {
	case err != nil:
		what = err.Error()
	case state.LeaderEpoch != nil && state.Version != nil:
		return nil
	}
	c.add(Error, CheckpointBad, quorumStateFile, -1, what, "the controller does not start",
		"none: it says whom this node has voted for; the only controller of a cluster starts without the file")
	return nil
}

// snapshotEnd is the offset up to which the newest snapshot of the metadata goes, with its name; 0 without one.
func (f *folder) snapshotEnd() (newest trace) {
	for _, name := range f.others {
		id, ok := strings.CutSuffix(name, ".checkpoint")
		if !ok || len(id) != 31 || id[20] != '-' {
			continue
		}
		if end, err := strconv.ParseInt(id[:20], 10, 64); err == nil && end > newest.end {
			newest = trace{name, end}
		}
	}
	return newest
}

const metadataBreaks = "topics, partitions and settings that were made then are not known; a broker does not start, " +
	"or takes their folders for strays"

// metadataRange holds the metadata log against its newest snapshot, which must end inside the log.
func (c *folderCheck) metadataRange(end int64) {
	newest := c.folder.snapshotEnd()
	first := c.folder.logs[0]
	switch {
	case c.inUse:
	case first > newest.end:
		c.add(Error, MetadataMissing, "", newest.end, fmt.Sprintf("the metadata log begins at offset %d, and no snapshot "+
			"holds what was before: offsets %d to %d are missing", first, newest.end, first-1), metadataBreaks, fetchRecords)
	case newest.end > end:
		c.add(Error, MetadataMissing, "", end, fmt.Sprintf("the metadata log ends at offset %d: %s", end,
			newest.since(end)), metadataBreaks, fetchRecords)
	}
}

// emptyMetadataLog reports a metadata log without a segment.
func emptyMetadataLog(t Target, f *folder) Finding {
	what := "the metadata log has no segment, and no snapshot either"
	if newest := f.snapshotEnd(); newest.file != "" {
		what = fmt.Sprintf("the metadata log has no segment: what was decided after offset %d, where the snapshot %s ends, "+
			"is missing", newest.end-1, newest.file)
	}
	return Finding{
		Severity: Error, Kind: MetadataMissing, File: t.Dir, Pos: -1, Offset: -1, base: -1, What: what,
		Type: "finding", Topic: t.Topic, Partition: t.Partition, Count: 1, Breaks: metadataBreaks, Repair: fetchRecords,
	}
}

// outlived is a partition that has seen more leaders than the metadata log knows of.
type outlived struct {
	home  string // the log directory of the metadata log
	what  string // of the first such partition
	count int
}

// outlives compares the newest leader epoch of a partition with that in the metadata log, which is never behind.
func (s *Settings) outlives(t Target, epochs []checkpoint.EpochEntry) (home, what string) {
	if t.LogDir == "" || t.Mark != "" || t.isMetadata() || len(epochs) == 0 {
		return "", ""
	}
	m := s.metadata(t.LogDir)
	id, err := checkpoint.ReadPartitionMetadata(s.fsys, filepath.Join(t.Dir, checkpoint.PartitionMetadataFile))
	if err != nil || !m.whole {
		return "", ""
	}
	topic := m.image.TopicByID(metadata.UUID(id))
	if topic == nil || topic.Partition(t.Partition) == nil {
		return "", ""
	}
	newest, known := epochs[len(epochs)-1].Epoch, topic.Partition(t.Partition).LeaderEpoch
	if newest <= known {
		return "", ""
	}
	return m.home, fmt.Sprintf("%s has the leader epoch %d, by its %s, where the metadata log knows %d", t.Name(), newest,
		checkpoint.LeaderEpochFile, known)
}

func (o outlived) finding() Finding {
	more := ""
	if o.count > 1 {
		more = fmt.Sprintf(" (and %d more partitions)", o.count-1)
	}
	return Finding{
		Severity: Error, Kind: MetadataMissing, File: filepath.Join(o.home, metadataFolder), Pos: -1, Offset: -1, base: -1,
		Type: "finding", Partition: -1, Count: 1, What: "the end of the metadata log is missing: " + o.what + more,
		Breaks: metadataBreaks, Repair: fetchRecords,
	}
}
