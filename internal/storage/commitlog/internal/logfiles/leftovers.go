package logfiles

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
)

// Leftovers are the files of an interrupted deletion, compaction, repair or split.
//
// As in Kafka, .cleaned files are incomplete. So are the .swap files from the lowest .cleaned file on, because they
// belong to an unfinished split. Any other .swap file replaces the segments in its offset range.
type Leftovers struct {
	Discard  []string // the files that were deleted, or are incomplete
	Swaps    []string // the complete .swap files
	Replaced []string // the files that those replace
}

// FindLeftovers reads the batch headers of the complete .swap files.
func (d Dir) FindLeftovers(found *Listing) (l Leftovers, _ error) {
	l.Discard, l.Swaps = classifyLeftovers(found)
	if len(l.Swaps) == 0 {
		return l, nil
	}
	from, to, err := d.swapRange(l.Swaps)
	if err != nil {
		return l, err
	}
	// A .swap file can also replace segments that begin after its last batch. If their deletion was interrupted, their
	// indexes would look like a loss.
	partlyDeleted := slices.DeleteFunc(found.Orphans(), func(base int64) bool {
		return !found.Has(layout.FileName(base, layout.Log+segment.DeletedSuffix))
	})
	all, err := d.FS.ReadDir(d.Path)
	for _, e := range all {
		name := e.Name()
		base, kind, ok := layout.ParseFile(name)
		if !ok {
			base, kind, ok = layout.ParseOwnFile(name)
		}
		replaced := base >= from && (base < to || slices.Contains(partlyDeleted, base))
		if !ok || e.IsDir() || !replaced || strings.HasSuffix(name, segment.SwapSuffix) || slices.Contains(l.Discard, name) {
			continue
		}
		swap := layout.FileName(base, layout.Log+segment.SwapSuffix)
		if kind == layout.Snapshot && slices.Contains(l.Swaps, swap) {
			continue // the snapshot is also valid for the start of the replacement
		}
		l.Replaced = append(l.Replaced, name)
	}
	return l, err
}

// Resolve removes the leftovers, and puts the complete .swap files in place.
func (d Dir) Resolve(l Leftovers) error {
	if len(l.Swaps) == 0 {
		return d.discardLeftovers(l.Discard)
	}
	// A killed process may not have synced the names of the .swap files.
	if err := d.FS.SyncDir(d.Path); err != nil {
		return err
	}
	for _, name := range l.Replaced {
		d.Logger.Info("removing a file that was replaced", "file", name)
		if err := d.FS.Remove(d.Join(name)); err != nil {
			return err
		}
	}
	// Without the .swap files, nothing would remove a replaced segment that a power loss brings back.
	if err := d.FS.SyncDir(d.Path); err != nil {
		return err
	}
	// Until now, the .deleted files were needed to recognize the replaced ones after another crash.
	if err := d.discardLeftovers(l.Discard); err != nil {
		return err
	}
	for _, name := range l.Swaps {
		d.Logger.Info("completing an interrupted segment replacement", "file", name)
		if err := d.FS.Rename(d.Join(name), d.Join(strings.TrimSuffix(name, segment.SwapSuffix))); err != nil {
			return err
		}
		if err := d.FS.SyncDir(d.Path); err != nil { // see renameToPlain in package commitlog
			return err
		}
	}
	return nil
}

// FinishSwap resolves the leftovers of a listing, and returns a listing with the resulting segments.
func (d Dir) FinishSwap(found *Listing) (*Listing, error) {
	l, err := d.FindLeftovers(found)
	if err == nil {
		err = d.Resolve(l)
	}
	if err != nil || len(l.Swaps) == 0 {
		return found, err
	}
	return d.List()
}

// RenameAllToSwap renames n replacements, sorted by base offset, from .cleaned to .swap. A startup discards the .swap
// files from the lowest .cleaned file on. Renaming the first replacement last therefore commits all of them at once.
func (d Dir) RenameAllToSwap(n int, rename func(i int) error) error {
	for i := n - 1; i >= 0; i-- {
		if n > 1 { // no rename may reach the disk before the .cleaned files or the previous rename
			if err := d.FS.SyncDir(d.Path); err != nil {
				return err
			}
		}
		if err := rename(i); err != nil {
			return err
		}
	}
	return d.FS.SyncDir(d.Path)
}

// discardLeftovers durably removes the .swap files before the others. Without the .cleaned files, the next startup
// would treat them as complete.
func (d Dir) discardLeftovers(names []string) error {
	for _, swap := range []bool{true, false} {
		for _, name := range names {
			if strings.HasSuffix(name, segment.SwapSuffix) != swap {
				continue
			}
			d.Logger.Info("removing a leftover file", "file", name)
			err := d.FS.Remove(d.Join(name))
			if err == nil && swap {
				err = d.FS.SyncDir(d.Path)
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// classifyLeftovers separates the files to remove from the .swap files to complete.
func classifyLeftovers(found *Listing) (leftovers, swaps []string) {
	lowestCleaned := int64(-1)
	for _, name := range found.Others {
		if !strings.HasSuffix(name, segment.CleanedSuffix) {
			continue
		}
		if base, _, ok := layout.ParseFile(name); ok {
			if lowestCleaned < 0 || base < lowestCleaned {
				lowestCleaned = base
			}
		}
	}
	for _, name := range found.Others {
		if !IsLeftover(name) {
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

// IsLeftover is a quick test by suffix that avoids parsing most names.
func IsLeftover(name string) bool {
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
func (d Dir) swapRange(swaps []string) (from, to int64, err error) {
	from = int64(1) << 62
	to = -1
	for _, name := range swaps {
		base, kind, _ := layout.ParseFile(name)
		if kind != layout.Log+segment.SwapSuffix {
			continue
		}
		next, err := segment.ScanNextOffset(d.Files, d.Join(name), base)
		if err != nil {
			return 0, 0, err
		}
		from = min(from, base)
		to = max(to, next, base+1)
	}
	return from, to, nil
}
