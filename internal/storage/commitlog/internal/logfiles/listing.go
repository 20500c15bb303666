package logfiles

import (
	"io/fs"
	"slices"
	"syscall"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Listing holds the names in a partition directory, grouped by kind.
type Listing struct {
	Logs      []int64                        // base offsets of the .log files, ascending
	Present   map[int64]segment.PresentFiles // the index files, by base offset
	Snapshots []int64                        // offsets of the producer snapshots, ascending
	Others    []string                       // all other file names, sorted
	// Stats holds the status of the .log files that a search for losses has looked at, by base offset.
	Stats map[int64]fs.FileInfo
}

// indexKinds lists the indexes that Kafka also has, by suffix.
var indexKinds = map[string]segment.PresentFiles{
	layout.OffsetIndex: segment.HasIndex, layout.TimeIndex: segment.HasTime, layout.TxnIndex: segment.HasTxn,
}

// IsIndex reports whether a suffix is that of an index that Kafka also has.
func IsIndex(suffix string) bool { return indexKinds[suffix] != 0 }

// ownKinds lists the indexes that only Tidemark has.
var ownKinds = map[string]segment.PresentFiles{layout.Summary: segment.HasSummary, layout.KeyIndex: segment.HasKeyIndex}

// List reads the directory.
func (d Dir) List() (*Listing, error) {
	found := &Listing{Present: make(map[int64]segment.PresentFiles)}
	err := vfs.EachEntry(d.FS, d.Path, func(e fs.DirEntry) error {
		if e.IsDir() {
			// A broker ignores it, as Kafka does. A tool would report the other segments as the whole log.
			if _, kind, _ := layout.ParseFile(e.Name()); kind == layout.Log && d.Offline {
				return &fs.PathError{Op: "open", Path: d.Join(e.Name()), Err: syscall.EISDIR}
			}
			return nil
		}
		if base, kind, ok := layout.ParseOwnFile(e.Name()); ok {
			found.Present[base] |= ownKinds[kind]
			return nil
		}
		base, kind, ok := layout.ParseFile(e.Name())
		switch {
		case !ok:
			found.Others = append(found.Others, e.Name())
		case indexKinds[kind] != 0:
			found.Present[base] |= indexKinds[kind]
		case kind == layout.Log:
			found.Logs = append(found.Logs, base)
		case kind == layout.Snapshot:
			found.Snapshots = append(found.Snapshots, base)
		default:
			found.Others = append(found.Others, e.Name())
		}
		return nil
	})
	slices.Sort(found.Logs)
	slices.Sort(found.Snapshots)
	slices.Sort(found.Others)
	return found, err
}

// statLog asks the file system only once for each .log file, because a log can have many thousands.
func (d Dir) statLog(found *Listing, base int64) (fs.FileInfo, error) {
	if info, known := found.Stats[base]; known {
		return info, nil
	}
	info, err := d.FS.Stat(d.Join(layout.FileName(base, layout.Log)))
	if err != nil {
		return nil, err
	}
	if found.Stats == nil {
		found.Stats = make(map[int64]fs.FileInfo, len(found.Logs))
	}
	found.Stats[base] = info
	return info, nil
}

// Has reports whether the directory has a file that belongs to no segment.
func (found *Listing) Has(name string) bool { return slices.Contains(found.Others, name) }

// Orphans returns the base offsets of the indexes that have no .log file.
func (found *Listing) Orphans() (bases []int64) {
	for base := range found.Present {
		if _, hasLog := slices.BinarySearch(found.Logs, base); !hasLog {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return bases
}

// OrphanFiles returns the names of the indexes, timestamp summaries and key indexes that have no .log file.
func (found *Listing) OrphanFiles() (names []string) {
	for _, base := range found.Orphans() {
		for kind, bit := range indexKinds {
			if found.Present[base]&bit != 0 {
				names = append(names, layout.FileName(base, kind))
			}
		}
		for kind, bit := range ownKinds {
			if found.Present[base]&bit != 0 {
				names = append(names, layout.OwnFileName(base, kind))
			}
		}
	}
	slices.Sort(names)
	return names
}
