package commitlog

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
)

// finishSwap removes the leftovers of an interrupted deletion or compaction, and completes a replacement whose new
// files are complete.
//
// As in Kafka, .cleaned files are incomplete. So are the .swap files from the lowest .cleaned file on, because they
// belong to an unfinished split. Any other .swap file replaces the segments in its offset range.
func (r *Reader) finishSwap(found *dirListing) (*dirListing, error) {
	leftovers, swaps := r.classifyLeftovers(found)
	if err := r.discardLeftovers(leftovers); err != nil {
		return nil, err
	}
	if len(swaps) == 0 {
		return found, nil
	}
	from, to, err := r.swapRange(swaps)
	if err != nil {
		return nil, err
	}
	// A killed process may not have synced the names of the .swap files.
	if err := r.o.FS.SyncDir(r.Dir()); err != nil {
		return nil, err
	}
	all, err := r.o.FS.ReadDir(r.Dir())
	if err != nil {
		return nil, err
	}
	for _, e := range all {
		name := e.Name()
		base, kind, ok := layout.ParseFile(name)
		if !ok {
			base, kind, ok = layout.ParseOwnFile(name)
		}
		if !ok || e.IsDir() || base < from || base >= to || strings.HasSuffix(name, segment.SwapSuffix) ||
			slices.Contains(leftovers, name) {
			continue
		}
		swap := layout.FileName(base, layout.Log+segment.SwapSuffix)
		if kind == layout.Snapshot && slices.Contains(swaps, swap) {
			continue // the snapshot is also valid for the start of the replacement
		}
		r.o.Logger.Info("removing a file that was replaced", "file", name)
		if err := r.o.FS.Remove(r.path(name)); err != nil {
			return nil, err
		}
	}
	// Without the .swap files, nothing would remove a replaced segment that a power loss brings back.
	if err := r.o.FS.SyncDir(r.Dir()); err != nil {
		return nil, err
	}
	for _, name := range swaps {
		r.o.Logger.Info("completing an interrupted segment replacement", "file", name)
		if err := r.o.FS.Rename(r.path(name), r.path(strings.TrimSuffix(name, segment.SwapSuffix))); err != nil {
			return nil, err
		}
		if err := r.o.FS.SyncDir(r.Dir()); err != nil { // see renameToPlain
			return nil, err
		}
	}
	return r.list()
}

// discardLeftovers durably removes the .swap files before the others. Without the .cleaned files, the next startup
// would treat them as complete.
func (r *Reader) discardLeftovers(names []string) error {
	for _, swap := range []bool{true, false} {
		for _, name := range names {
			if strings.HasSuffix(name, segment.SwapSuffix) != swap {
				continue
			}
			r.o.Logger.Info("removing a leftover file", "file", name)
			err := r.o.FS.Remove(r.path(name))
			if err == nil && swap {
				err = r.o.FS.SyncDir(r.Dir())
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// classifyLeftovers separates the files to remove from the .swap files to complete.
func (r *Reader) classifyLeftovers(found *dirListing) (leftovers, swaps []string) {
	lowestCleaned := int64(-1)
	for _, name := range found.others {
		if !strings.HasSuffix(name, segment.CleanedSuffix) {
			continue
		}
		if base, _, ok := layout.ParseFile(name); ok {
			if lowestCleaned < 0 || base < lowestCleaned {
				lowestCleaned = base
			}
		}
	}
	for _, name := range found.others {
		if !isLeftover(name) {
			continue
		}
		base, _, numbered := layout.ParseFile(name)
		switch {
		case isTemporary(name), numbered && strings.HasSuffix(name, segment.CleanedSuffix):
			leftovers = append(leftovers, name)
		case strings.HasSuffix(name, segment.DeletedSuffix):
			if !strings.HasSuffix(name, ".checkpoint.deleted") { // a snapshot of the metadata log
				leftovers = append(leftovers, name)
			}
		case numbered && strings.HasSuffix(name, segment.SwapSuffix):
			if lowestCleaned >= 0 && base >= lowestCleaned {
				leftovers = append(leftovers, name)
			} else {
				swaps = append(swaps, name)
			}
		}
	}
	return leftovers, swaps
}

// isLeftover is a quick test by suffix that avoids parsing most names.
func isLeftover(name string) bool {
	return strings.HasSuffix(name, segment.TemporarySuffix) || strings.HasSuffix(name, segment.CleanedSuffix) ||
		strings.HasSuffix(name, segment.DeletedSuffix) || strings.HasSuffix(name, segment.SwapSuffix)
}

// isTemporary recognizes the unfinished copies that a crash can leave.
func isTemporary(name string) bool {
	_, kind, ok := layout.ParseFile(name)
	return ok && kind == layout.Log+segment.TemporarySuffix ||
		strings.HasPrefix(name, "cut-") && strings.HasSuffix(name, segment.TemporarySuffix)
}

// swapRange returns the offsets [from, to) that the .swap logs cover. An empty log covers its base offset. In Kafka it
// covers nothing, so that the transaction index of the replaced segment survives by mistake.
func (r *Reader) swapRange(swaps []string) (from, to int64, err error) {
	from = int64(1) << 62
	to = -1
	for _, name := range swaps {
		base, kind, _ := layout.ParseFile(name)
		if kind != layout.Log+segment.SwapSuffix {
			continue
		}
		next, err := segment.ScanNextOffset(r.o.Files, r.path(name), base)
		if err != nil {
			return 0, 0, err
		}
		from = min(from, base)
		to = max(to, next, base+1)
	}
	return from, to, nil
}

// removeOrphans removes index files, timestamp summaries and key indexes that have no .log file. It returns their base
// offsets.
func (l *loader) removeOrphans(found *dirListing) ([]int64, error) {
	bases := found.orphans()
	for _, base := range bases {
		present := found.present[base]
		for kind, bit := range ownKinds { // Kafka leaves them behind when it deletes a segment
			if present&bit == 0 {
				continue
			}
			if err := l.o.FS.Remove(l.path(layout.OwnFileName(base, kind))); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
		for kind, bit := range indexKinds {
			if present&bit == 0 {
				continue
			}
			name := layout.FileName(base, kind)
			l.o.Logger.Warn("removing an index file that has no log file", "file", name)
			if err := l.o.FS.Remove(l.path(name)); err != nil {
				return nil, err
			}
		}
	}
	return bases, nil
}
