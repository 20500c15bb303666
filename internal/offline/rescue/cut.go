package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier"
	"tidemark/record"
)

// To undo a cut by offset before a broker has started, rename the cut-* file to the segment's name and run "log repair
// --apply". Legacy message sets (magic 0 and 1) that lose a record are converted to record batches.

// CutOptions select the records that [Cut] removes. If Offsets and Keys are set, a record must match both.
type CutOptions struct {
	Offsets [][2]int64 // ranges, each with its first and last offset
	Keys    [][]byte
	// Lookalikes are keys that some tool prints like one of Keys. They are reported, but never removed.
	Lookalikes [][]byte
	// Schemas decodes the keys, so that they also match by their JSON form or by the value of their only field. It may be
	// nil.
	Schemas *schemas.Registry
	// PlainKeys is the user's confirmation that no key has a schema, even if it looks like the schema registry wire
	// format.
	PlainKeys bool
	// NoBroker is the user's confirmation that no broker uses the partition directories outside a log directory.
	NoBroker bool
	// Absent has the selected partitions that the directories lack.
	Absent []target.Omission
	// EachBroker is the user's confirmation that the other brokers get the same cut.
	EachBroker bool
}

// RemovedRecord describes a record that Cut removes. It omits the value, which may be the secret that must be erased.
type RemovedRecord struct {
	Type       string       `json:"type"` // "removed"
	Topic      string       `json:"topic"`
	Partition  int32        `json:"partition"`
	Offset     int64        `json:"offset"`
	Timestamp  int64        `json:"timestamp"`
	Key        inspect.Text `json:"key"`
	ValueBytes int          `json:"valueBytes"` // -1 for a tombstone
	// DecodedKey is nil unless the key is in the wire format and Schemas is set.
	DecodedKey *schemas.Decoded `json:"decodedKey"`
}

// cutter is one run of Cut, or its work on one log.
type cutter struct {
	*planRunner
	CutOptions
	it record.Iterator

	// These fields are set only while one log is processed.
	keys  *keyMatcher
	stats keyStats
	left  skippedKeysByKind // the keys that were not removed, but may have been meant
}

// Cut removes records from logs. All other records keep their offsets. Each segment is replaced in one rename. Without
// Keys, a copy of it is made first.
func Cut(ctx context.Context, targets []target.Target, o Options, which CutOptions) (*Summary, error) {
	return run(ctx, o, func(p *planRunner) error {
		c := &cutter{planRunner: p, CutOptions: which}
		targets = slices.DeleteFunc(slices.Clone(targets), func(t target.Target) bool {
			return t.Topic == kafka.MetadataTopic || t.Topic == kafka.TransactionsTopic ||
				t.Topic == kafka.ShareStateTopic || t.Topic == tier.MetadataTopic
		})
		if err := c.claim(targets); err != nil {
			return err
		}
		add, end := p.Progress("search", target.SizeBytes(p.FS, targets))
		defer end()
		changed := map[string]bool{}
		for _, t := range targets {
			keys := newKeyMatcher(t.Topic, which)
			logCutter := &cutter{planRunner: p, CutOptions: which, keys: keys, stats: keyStats{wanted: keys}}
			n, err := logCutter.planLog(t, add)
			if t.State == layout.Deleted && which.erases() && batchlog.AsCorruption(err) != nil {
				// Brokers do not close a deleted log cleanly, and that must not prevent the erasure from the others.
				c.warnIncomplete("other-copies", "%s is corrupt, so it cannot be searched; unless you want to undelete it, run: %s",
					t.Dir, shell.Command("rm -r").Paths(t.Dir))
			} else if err != nil {
				return err
			}
			if n > 0 {
				changed[t.Topic] = true
			}
		}
		if !which.erases() {
			return nil
		}
		return c.reportOtherPlaces(targets, slices.Sorted(maps.Keys(changed)))
	})
}

func (c *cutter) claim(targets []target.Target) error {
	switch {
	case len(c.Offsets)+len(c.Keys) == 0:
		return errors.New("select the records with --offset or --key")
	case c.PlainKeys && c.Schemas != nil:
		return errors.New("--plain-keys means that no key has a schema: omit --decode and --schemas")
	case len(targets) == 0:
		return errors.New("a broker needs every record of the metadata log, of " + kafka.TransactionsTopic +
			", of " + kafka.ShareStateTopic + " and of " + tier.MetadataTopic + ", so removing records from them is not " +
			"supported")
	}
	for _, t := range targets {
		if len(c.Offsets) > 0 && t.Name() != targets[0].Name() {
			return errors.New("--offset needs one partition: specify its directory, or --topic and --partition")
		}
	}
	if i := slices.IndexFunc(targets, func(t target.Target) bool { return !c.NoBroker && t.Detached(c.FS) }); i >= 0 {
		if err := c.failUnlessDryRun("no-lock", fmt.Errorf("%s is not in a log directory, so it cannot be locked against a "+
			"broker: if a log directory links to it, specify the path of that link; if it is a copy, add --no-broker",
			targets[i].Dir)); err != nil {
			return err
		}
	}
	for _, dir := range target.DirsToLock(c.FS, targets) {
		if err := c.lock(dir); err != nil {
			return err
		}
	}
	return nil
}

// overlaps reports whether a selected offset is in [first, last].
func (c *cutter) overlaps(first, last int64) bool {
	return len(c.Offsets) == 0 ||
		slices.ContainsFunc(c.Offsets, func(r [2]int64) bool { return r[0] <= last && first <= r[1] })
}

// mayHoldCandidate reports whether a batch can have a record with a selected offset.
func (c *cutter) mayHoldCandidate(h *record.Header) bool {
	return !h.IsControl() && (h.Magic < 2 || c.overlaps(h.BaseOffset, h.LastOffset))
}

func (c *cutter) matches(r *record.Record) bool {
	return c.overlaps(r.Offset, r.Offset) && c.keys.classify(r).match
}

// planLog returns the number of records to remove.
func (c *cutter) planLog(t target.Target, progress func(int64)) (total int, err error) {
	if total, err = c.planDir(t); err != nil {
		return 0, err
	}
	segments, err := listSegments(c.FS, t.Dir)
	if err != nil {
		return 0, err
	}
	if err := c.planStaleKeyIndexes(t.Dir, segments); err != nil {
		return 0, err
	}
	config, set := c.Settings.Topic(t)
	segments = slices.DeleteFunc(segments, func(s segmentFile) bool {
		return !c.overlaps(s.base, s.limit-1) || !t.Selects(s.base)
	})
	matches, err := c.search(t, segments, progress)
	if err != nil {
		return 0, err
	}
	for i, s := range segments {
		total += matches[i]
		if err := c.planSegment(s, matches[i], cmp.Or(t.LogDir, t.Dir), config); err != nil {
			return 0, err
		}
	}
	for _, d := range c.left {
		if d.kind == undecoded && c.stats.harmless() {
			continue
		}
		report := c.warnIncomplete
		if d.kind == lookalike && total > 0 && len(c.Keys) == 1 { // the key as given exists too
			report = c.warn
		}
		report(d.kind, "%s: %s, the first at offset %d: %s", t.Name(), human.SentenceStyle.Count(d.count, "key"),
			d.first, d.reason)
	}
	if total > 0 && len(c.Offsets) > 0 && config.CleanupPolicy.Compact() {
		c.warn("compacted", "%s is compacted: an older value of a removed key becomes current again, if one still exists",
			t.Name())
	}
	if total > 0 && !c.erases() && c.Settings.Replicas(t) > 1 {
		c.warn("cluster", "%s has other replicas, which keep the records until you remove them there too", t.Name())
	}
	if target.IsTiered(set) {
		c.warnIncomplete("tiered", "%s has tiered storage, which is not searched or changed: an uploaded record becomes "+
			"visible again when its local segment is deleted. Only kafka-delete-records removes it, with all records before it",
			t.Name())
	}
	return total, nil
}

// planDir looks for the files besides the segments that may hold the records, and returns how many it removes there.
func (c *cutter) planDir(t target.Target) (int, error) {
	entries, err := c.FS.ReadDir(t.Dir)
	if err != nil {
		return 0, cmp.Or(t.LinkError(), err)
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), segment.SwapSuffix) }) {
		advice := "start and stop the broker first"
		if t.State == layout.Deleted || t.State == layout.Stray {
			advice = "no broker opens this directory, so remove it, or undelete it first"
		}
		return 0, fmt.Errorf("%s has the .swap files of an interrupted compaction, which would bring records back: %s", t.Dir,
			advice)
	}
	if !c.erases() {
		return 0, nil
	}
	return c.planOtherFiles(t, entries)
}
