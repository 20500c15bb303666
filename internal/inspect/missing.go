package inspect

import (
	"fmt"
	"path/filepath"
	"strings"

	"tidemark/internal/checkpoint"
	"tidemark/internal/producerstate"
	"tidemark/internal/segment"
)

// surroundings are the facts outside a partition's folder that it is judged by.
type surroundings struct {
	dir *dirState // nil: the folder stands alone
	// tiered says that the beginning of the log may be in remote storage.
	tiered bool
	// compacted says that the cleaner may have been at the log, and dirty from which offset on it was not; -1: not
	// known, as where the records may have come from another replica.
	compacted bool
	dirty     int64
}

// surround collects the surroundings of a partition's folder.
func surround(t Target, dir *dirState, s *Settings, inUse bool) surroundings {
	cfg, set := s.Topic(t)
	a := surroundings{dir: dir, compacted: cfg.CleanupPolicy.Compact(), dirty: -1, tiered: isTiered(set)}
	if dir == nil {
		return a
	}
	dirty, cleaned := dir.cleaner[t.key()]
	a.compacted = a.compacted || cleaned
	if dir.cleanerKnown && !inUse && t.Mark == "" && s.onlyReplica(t) {
		a.dirty = dirty
	}
	a.tiered = a.tiered || s.perhapsTiered(t, dir.start)
	return a
}

// isTiered tells whether the configs set for a topic keep a part of it in remote storage.
func isTiered(set map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(set["remote.storage.enable"]), "true")
}

// perhapsTiered tells whether a log may be tiered of whose configs nothing is known. Kafka: the checkpoint of log start
// offsets has a line for each tiered log, and of others only where the first segment begins earlier.
func (s *Settings) perhapsTiered(t Target, starts checkpoint.Offsets) bool {
	_, listed := starts[t.key()]
	return listed && !s.metadata(t.LogDir).whole
}

// replaced reports whether a file in the folder tells that a segment from a range of offsets was being removed or
// replaced when the broker stopped.
func (c *folderCheck) replaced(from, to int64) bool {
	for _, name := range c.folder.others {
		base, kind, ok := splitName(name)
		if ok && base >= from && base < to &&
			(kind == segment.LogSuffix+segment.DeletedSuffix || kind == segment.LogSuffix+segment.SwapSuffix) {
			return true
		}
	}
	return false
}

// keptCut reports whether a repair took bytes out of a segment and kept them.
func (c *folderCheck) keptCut(base int64) bool {
	for _, name := range c.folder.others {
		if strings.HasPrefix(name, "cut-"+segment.Name(base, segment.LogSuffix)+".") {
			return true
		}
	}
	return false
}

// missingStart reports a log whose first segments are gone. What retention and DeleteRecords remove is removed from
// the leader epochs too, in a directory in use a moment later.
func (c *folderCheck) missingStart(a surroundings) error {
	f, known := c.begins(a)
	for look := 1; known.file != "" && c.inUse && look < looksInUse; look++ {
		if err := c.pause(); err != nil {
			return err
		}
		folder, err := readFolder(c.fs, c.target.Dir)
		if err != nil || len(folder.logs) == 0 {
			return ignoreAbsent(err)
		}
		now := &folderCheck{fs: c.fs, target: c.target, folder: folder, inUse: true, finds: findings{target: c.target}}
		if err := now.readEpochs(); err != nil {
			return err
		}
		f, known = now.begins(a)
	}
	if known.file == "" {
		return nil
	}
	hint := ""
	if a.dir == nil {
		hint = "; of a tiered topic they are in remote storage: say so with --set remote.storage.enable=true"
	}
	c.finds.add(Finding{
		Severity: Error, Kind: SegmentMissing, Pos: -1, Offset: f, base: -1, missing: known.end - f,
		File: filepath.Join(c.target.Dir, segment.Name(f, segment.LogSuffix)),
		What: fmt.Sprintf("the beginning of the log is missing: %s before the first segment, which begins at offset %d%s",
			known.since(f), known.end, hint),
		Breaks: "consumers that read from the beginning miss these records; the next start takes this for the log's " +
			"beginning, and then nothing shows the loss any more",
		Repair: fetchRecords,
	})
	return nil
}

// begins compares where the log begins with where it should: at from, by the file of the trace, whose end is the first
// segment's beginning. Without a file there is nothing to say.
func (c *folderCheck) begins(a surroundings) (from int64, known trace) {
	first := c.folder.logs[0]
	from, file := first, ""
	if len(c.epochs) > 0 {
		from, file = c.epochs[0].StartOffset, checkpoint.LeaderEpochFile
	} else if a.dir != nil && a.dir.clean && !c.inUse {
		if start, listed := a.dir.start[c.target.key()]; listed {
			from, file = start, checkpoint.LogStartOffsetFile
		}
	}
	if from >= first || a.tiered {
		return first, trace{}
	}
	if (a.dir == nil || !a.dir.clean) && c.replaced(0, from+1) {
		return first, trace{} // killed while retention removed them: the leader epochs are written last
	}
	return from, trace{file, first}
}

// missingEnd reports a log that is shorter than the files beside it say, and returns whether it is.
func (c *folderCheck) missingEnd(last segmentReport, a surroundings) bool {
	known := trace{end: last.next}
	if n := len(c.folder.snapshots); n > 0 && c.folder.snapshots[n-1] > known.end {
		known = trace{producerstate.SnapshotName(c.folder.snapshots[n-1]), c.folder.snapshots[n-1]}
	}
	if n := len(c.epochs); n > 0 && c.epochs[n-1].StartOffset > known.end {
		known = trace{checkpoint.LeaderEpochFile, c.epochs[n-1].StartOffset}
	}
	if known.file == "" || c.inUse || last.damaged || c.keptCut(last.base) {
		return false
	}
	if a.dir != nil && c.target.Mark == "" {
		flushed, listed := a.dir.recovery[c.target.key()]
		if a.dir.clean && listed && flushed == last.next {
			return false // the end is right: it is the other file that is wrong
		}
		if a.dir.trace(c.target.key()).end > last.next {
			return true // told by the checkpoint
		}
	}
	c.add(Error, RecordsMissing, known.file, last.next,
		fmt.Sprintf("the log ends at offset %d: %s", last.next, known.since(last.next)),
		"records that were stored are not in this copy; consumers that have read them get later ones of the same offsets",
		fetchRecords)
	return true
}

// gap reports offsets without records between two batches.
func (c *folderCheck) gap(base, pos, from, to int64, where string, kept bool) {
	f := Finding{
		Severity: Error, Kind: OffsetGap, File: filepath.Join(c.target.Dir, segment.Name(base, segment.LogSuffix)),
		Pos: pos, Offset: from, base: -1, missing: to - from,
		What: fmt.Sprintf("offsets %d to %d (%d records) are missing %s, and nothing shows a compaction", from, to-1,
			to-from, where),
		Breaks: "readers go on after them; records that were there are gone",
		Repair: "restore a flipped bit of an offset if that is all; else " + fetchRecords,
	}
	if kept {
		f.Severity, f.missing = Warning, 0
		f.Repair = "none: a repair took them out, their bytes are in a cut-* file"
	}
	c.finds.add(f)
}

// gaps reports offsets without records, unless the log was compacted there.
func (c *folderCheck) gaps(reports []segmentReport, a surroundings) {
	compacted := a.compacted
	for i := range reports {
		compacted = compacted || reports[i].compacted || reports[i].gaps > 1
	}
	for i := range reports {
		r := &reports[i]
		if r.gaps > 0 && !compacted {
			c.gap(r.base, r.firstGapPos, r.firstGap[0], r.firstGap[1], "inside the segment", c.keptCut(r.base))
		}
		if i == 0 || reports[i-1].damaged || reports[i-1].next >= r.base || c.replaced(reports[i-1].next, r.base) {
			continue
		}
		before := &reports[i-1]
		untouched := a.dirty >= 0 && before.next >= a.dirty && !before.compacted && !r.compacted
		if !compacted || untouched {
			c.gap(r.base, 0, before.next, r.base, "between this segment and the one before", c.keptCut(before.base))
		}
	}
}
