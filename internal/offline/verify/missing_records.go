package verify

import (
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/logdir"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// logContext holds the facts that can reveal or explain absent offsets.
type logContext struct {
	dataloss.Log
	seals map[int64]segment.Seal
	dir   *dirState // nil if the partition directory is not in a log directory
	// untiered is true if tiering may have been disabled. Missing segments are still reported: the config stays set
	// indefinitely, and once a broker applies it, it trims the leader epochs, so nothing appears to be missing.
	untiered bool
	// compacted is true if the cleaner may have removed records.
	compacted bool
	// compactedTo is the end of the segments that Tidemark's cleaner has replaced, even if it was interrupted.
	compactedTo int64
	// onlyCleaner is true if the cleaner's checkpoint is known and current, and the partition has no other replica that
	// may have compacted the records.
	onlyCleaner bool
}

func (c *dirCheck) readLogContext(dir *dirState, s *target.Settings) logContext {
	t := c.target
	cfg, set := s.Topic(t)
	logCtx := logContext{dir: dir, compacted: cfg.CleanupPolicy.Compact(), untiered: cfg.RemoteLogDeleteOnDisable}
	logCtx.compactedTo, _ = verification.CompactedTo(c.fs, t.Dir) // unreadable verification records count as missing
	logCtx.FirstDirty = math.MaxInt64
	if dir != nil && t.State == layout.Live {
		logCtx.Log = dir.Log(t.TopicPartition())
		logCtx.StartOffset = logdir.OwnStartOffset(c.fs, t.LogDir, t.Dir, logCtx.StartOffset)
		logCtx.onlyCleaner = dir.cleanerKnown && !c.inUse && s.Replicas(t) == 1
	}
	if dir != nil {
		_, cleaned := dir.FirstDirty[t.TopicPartition()]
		logCtx.compacted = logCtx.compacted || cleaned
		logCtx.Tiered = s.MaybeTiered(t, dir.StartOffsets)
		logCtx.Clean = dir.Clean
	}
	if c.inUse { // the log may have changed since the checkpoints were read
		logCtx.Clean = false
		logCtx.FirstAtShutdown = nil
		logCtx.FirstDirty = math.MaxInt64
	}
	logCtx.Tiered = logCtx.Tiered || target.IsTiered(set)
	logCtx.Segments = c.listing.Logs
	logCtx.Snapshots = c.listing.Snapshots
	logCtx.Others = c.listing.Others
	logCtx.Epochs = c.epochs
	return logCtx
}

// replaced reports whether a segment with a base offset in [from, to) was being deleted or swapped.
func replaced(names []string, from, to int64) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		base, kind, _ := layout.ParseFile(name)
		return base >= from && base < to &&
			(kind == layout.Log+segment.DeletedSuffix || kind == layout.Log+segment.SwapSuffix)
	})
}

// keptCut reports whether the directory has a cut-* file for a segment.
func (c *dirCheck) keptCut(base int64) bool {
	prefix := "cut-" + layout.FileName(base, layout.Log) + "."
	return slices.ContainsFunc(c.listing.Others, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// missingStart reports a log that has lost its first segments. A running broker trims the leader epochs a moment
// after it deletes segments, so the check is repeated for a directory in use.
func (c *dirCheck) missingStart(logCtx logContext) error {
	known := logCtx.Start()
	for attempt := 1; known.File != "" && c.inUse && attempt < checksInUse; attempt++ {
		if err := c.pause(); err != nil {
			return err
		}
		relisted, err := rawlog.ListDir(c.fs, c.target.Dir)
		if err != nil || len(relisted.Logs) == 0 {
			return rawlog.IgnoreAbsent(err)
		}
		now := &dirCheck{fs: c.fs, target: c.target, listing: relisted, inUse: true, finds: findings{target: c.target}}
		if err := now.readEpochs(); err != nil {
			return err
		}
		logCtx.Segments = relisted.Logs
		logCtx.Others = relisted.Others
		logCtx.Epochs = now.epochs
		known = logCtx.Start()
	}
	if known.File == "" || !logCtx.Clean && replaced(logCtx.Others, 0, known.Offset+1) { // a broker completes a swap first
		return nil
	}
	from, first, hint := known.Offset, logCtx.Segments[0], ""
	if logCtx.dir == nil {
		hint = "; if the topic is tiered and they are in remote storage, add --set remote.storage.enable=true"
	} else if logCtx.untiered && known.File != layout.LocalStartsFile {
		hint = "; this is expected if tiered storage was disabled for the topic just before the broker stopped"
	}
	c.finds.add(Finding{
		Severity: Error, Kind: SegmentMissing, Pos: -1, Offset: from, Base: -1, missing: first - from,
		File: filepath.Join(c.target.Dir, layout.FileName(from, layout.Log)),
		What: fmt.Sprintf("the beginning of the log is missing: %s before the first segment, which begins at offset %d%s",
			recordsSince(dataloss.Bound{Offset: first, File: known.File}, from), first, hint),
		Breaks: "consumers that read from the beginning miss these records; Tidemark stops them there, but Kafka moves " +
			"the log start here, which hides the loss",
		Repair: copyMissing,
	})
	return nil
}

const missingEndBreaks = "stored records are not in this copy; new records can reuse offsets that consumers " +
	"may have read already"

// missingEnd checks whether a producer snapshot or leader epoch shows that the log was longer. It returns true if
// records are missing.
func (c *dirCheck) missingEnd(last SegmentReport, logCtx logContext) bool {
	known := logCtx.End()
	if known.Offset <= last.next || c.inUse || last.Corrupt || c.keptCut(last.Base) {
		return false
	}
	if logCtx.dir != nil && c.target.State == layout.Live {
		flushed, listed := logCtx.dir.RecoveryPoints[c.target.TopicPartition()]
		if logCtx.dir.Clean && listed && flushed == last.next {
			return false // the log end is correct, so the other file is wrong
		}
		if logCtx.dir.Reached(c.target.TopicPartition()).Offset > last.next {
			return true // dirState.checkOffsets reports it
		}
	}
	c.add(Error, RecordsMissing, known.File, last.next,
		fmt.Sprintf("records are missing: the log ends at offset %d, but %s", last.next, recordsSince(known, last.next)),
		missingEndBreaks, copyMissing)
	return true
}

// gap returns the finding that the offsets [from, to) have no records, at byte pos of the segment base. kept means that
// a cut-* file shows that a repair has removed them.
func (c *dirCheck) gap(base, pos, from, to int64, where string, kept bool) Finding {
	f := Finding{
		Severity: Error, Kind: OffsetGap, File: filepath.Join(c.target.Dir, layout.FileName(base, layout.Log)),
		Pos: pos, Offset: from, Base: -1, missing: to - from,
		What: fmt.Sprintf("offsets %d to %d (%d records) are missing %s, and there is no sign of compaction", from, to-1,
			to-from, where),
		Breaks: "these records are lost, and consumers stop at their offsets or skip them",
		Repair: "restore the offset if one bit is flipped; otherwise " + copyMissing,
	}
	if kept {
		f.Severity = Warning
		f.missing = 0
		f.Repair = "none: a repair removed them; their bytes are in a cut-* file"
	}
	return f
}

// gaps reports offsets without records, unless the log was compacted there.
//
// Any sign of compaction in the log, including several gaps in one segment, explains all gaps inside segments. A gap
// between two segments is still a loss if the cleaner's checkpoint or the verification records (seals) show that the
// cleaner did not cause it, and neither segment looks compacted.
func (c *dirCheck) gaps(reports []SegmentReport, logCtx logContext) {
	uncompacted := firstUncompacted(reports, logCtx.FirstDirty)
	sealed, _ := logCtx.Gaps(logCtx.seals, func(i int) (int64, error) { return reports[i].bytes, nil },
		func(i int) (int64, error) { return reports[i].next, nil })
	compacted := logCtx.compacted
	for i := range reports {
		compacted = compacted || reports[i].Compacted || reports[i].gaps > 1
	}
	for i := range reports {
		r := &reports[i]
		if r.gaps > 0 && !compacted && r.Base >= logCtx.compactedTo {
			c.finds.add(c.gap(r.Base, r.firstGapPos, r.firstGap[0], r.firstGap[1], "inside the segment", c.keptCut(r.Base)))
		}
		if i == 0 || reports[i-1].Corrupt || reports[i-1].next >= r.Base ||
			replaced(c.listing.Others, reports[i-1].next, r.Base) {
			continue
		}
		before := &reports[i-1]
		proven := slices.ContainsFunc(sealed, func(g dataloss.Gap) bool { return g.From == before.next })
		if !proven && r.Base <= logCtx.compactedTo {
			continue
		}
		untouched := proven || logCtx.onlyCleaner && before.next >= uncompacted
		if compacted && (!untouched || before.Compacted || r.Compacted) {
			continue
		}
		f := c.gap(r.Base, 0, before.next, r.Base, "between this segment and the one before", c.keptCut(before.Base))
		if compacted && !proven {
			f.What += "; they are not lost if Kafka was stopped while it compacted this partition"
		}
		c.finds.add(f)
	}
}

// firstUncompacted moves the first dirty offset past the segments that look compacted. Kafka's cleaner replaces
// segments in order and records nothing until it has finished, so an interruption leaves them above the checkpoint. A
// segment that has lost only its last batches cannot be recognized.
func firstUncompacted(reports []SegmentReport, firstDirty int64) int64 {
	for i := range len(reports) - 1 {
		r := &reports[i]
		// A failed copy can leave empty files too, so they count only next to the compacted part.
		emptied := r.bytes == 0 && !r.Has(SegmentEmpty) && r.Base <= firstDirty
		if r.Compacted || r.gaps > 0 && !r.Corrupt || emptied {
			firstDirty = max(firstDirty, reports[i+1].Base)
		}
	}
	return firstDirty
}

// checkOffsets compares a partition's checkpoint entries with the end of its log. staleCheckpoints reports whether the
// entries may belong to an earlier partition with the same name.
func (s *dirState) checkOffsets(t target.Target, end int64, staleCheckpoints func() bool) []Finding {
	if t.State != layout.Live {
		return nil
	}
	f := findings{target: t}
	add := func(file string, offset int64, what, breaks string) {
		f.add(Finding{
			Severity: Error, Kind: CheckpointBeyondLog, File: filepath.Join(t.LogDir, file), Pos: -1, Offset: offset,
			What: what, Breaks: breaks, Repair: copyMissing, Base: -1, missing: offset - end,
		})
	}
	start, known := s.StartOffsets[t.TopicPartition()], s.Reached(t.TopicPartition())
	switch {
	case known.Offset <= end:
	case staleCheckpoints():
		if start > end {
			add(checkpoint.LogStartOffsetFile, start, fmt.Sprintf("stale log start offset: the log ends at offset %d, but "+
				"its checkpoint entry is %d; the entry belongs to an earlier topic with this name", end, start),
				restartsEmpty(start))
			f.list[0].Repair, f.list[0].missing = "none: before a broker starts here, delete the entry and "+
				"subtract 1 from the count in the second line of the file", 0
		}
	case start > end:
		add(checkpoint.LogStartOffsetFile, start, fmt.Sprintf("records are missing: the log starts at %d, but ends at "+
			"%d; %s", start, end,
			recordsSince(known, end)), restartsEmpty(start))
	default:
		add(known.File, known.Offset, fmt.Sprintf("records are missing: the log ends at offset %d, but %s", end,
			recordsSince(known, end)),
			missingEndBreaks)
	}
	return f.list
}

func restartsEmpty(offset int64) string {
	return fmt.Sprintf("the next startup removes all segments and continues with an empty log at offset %d", offset)
}

// staleCheckpoints reports whether the checkpoints may describe an earlier partition with the same name. A broker
// updates them only once a minute and at a clean shutdown.
func (v *verifier) staleCheckpoints(p *partitionCheck) bool {
	if p.dir.Clean {
		return false
	}
	t, found := p.target, false
	m := v.o.Settings.Metadata(t.LogDir)
	if m.Complete && v.histories.ofTopic(m.Image.Topic(t.Topic), p.dir, false).Recreated {
		return true
	}
	_ = vfs.EachEntry(v.fs, t.LogDir, func(e fs.DirEntry) error { // an unreadable directory gives no evidence
		name, ok := layout.ParsePartitionDir(e.Name())
		found = found || ok && name.State == layout.Deleted && name.Topic == t.Topic && name.Partition == t.Partition
		return nil
	})
	return found
}
