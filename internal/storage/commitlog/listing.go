package commitlog

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// dirListing holds the names in a partition directory, grouped by kind.
type dirListing struct {
	logs      []int64                        // base offsets of the .log files, ascending
	present   map[int64]segment.PresentFiles // the index files, by base offset
	snapshots []int64                        // offsets of the producer snapshots, ascending
	others    []string                       // all other file names, sorted
}

// indexKinds lists the indexes that Kafka also has, by suffix.
var indexKinds = map[string]segment.PresentFiles{
	layout.OffsetIndex: segment.HasIndex, layout.TimeIndex: segment.HasTime, layout.TxnIndex: segment.HasTxn,
}

// ownKinds lists the indexes that only Tidemark has.
var ownKinds = map[string]segment.PresentFiles{layout.Summary: segment.HasSummary, layout.KeyIndex: segment.HasKeyIndex}

func (r *Reader) list() (*dirListing, error) {
	found := &dirListing{present: make(map[int64]segment.PresentFiles)}
	err := vfs.EachEntry(r.o.FS, r.Dir(), func(e fs.DirEntry) error {
		if e.IsDir() {
			// A broker ignores it, as Kafka does. A tool would report the other segments as the whole log.
			if _, kind, _ := layout.ParseFile(e.Name()); kind == layout.Log && r.offline {
				return &fs.PathError{Op: "open", Path: filepath.Join(r.Dir(), e.Name()), Err: syscall.EISDIR}
			}
			return nil
		}
		if base, kind, ok := layout.ParseOwnFile(e.Name()); ok {
			found.present[base] |= ownKinds[kind]
			return nil
		}
		base, kind, ok := layout.ParseFile(e.Name())
		switch {
		case !ok:
			found.others = append(found.others, e.Name())
		case indexKinds[kind] != 0:
			found.present[base] |= indexKinds[kind]
		case kind == layout.Log:
			found.logs = append(found.logs, base)
		case kind == layout.Snapshot:
			found.snapshots = append(found.snapshots, base)
		default:
			found.others = append(found.others, e.Name())
		}
		return nil
	})
	slices.Sort(found.logs)
	slices.Sort(found.snapshots)
	slices.Sort(found.others)
	return found, err
}

// orphans returns the base offsets of the indexes that have no .log file.
func (found *dirListing) orphans() (bases []int64) {
	for base := range found.present {
		if _, hasLog := slices.BinarySearch(found.logs, base); !hasLog {
			bases = append(bases, base)
		}
	}
	return bases
}

func (r *Reader) openSegments(found *dirListing) []*segment.Segment {
	out := make([]*segment.Segment, len(found.logs), len(found.logs)+1)
	for i := range found.logs {
		out[i] = r.openSegment(found, i)
	}
	return out
}

// openSegment returns segment i of a listing without touching its files.
func (r *Reader) openSegment(found *dirListing, i int) *segment.Segment {
	if d := r.described(found, i); d != nil {
		return segment.OpenRemote(context.Background(), r.remote.env(r.env), *d, r.described(found, i-1)).Segment
	}
	c := r.segmentConfig(r.config())
	c.PreallocateBytes = 0
	s := segment.Open(r.env, found.logs[i], c, found.present[found.logs[i]])
	if i+1 < len(found.logs) {
		s.SetLimit(found.logs[i+1])
	}
	return s
}

// described returns the metadata of segment i from Options.Described, clipped at the next segment, or nil.
func (r *Reader) described(found *dirListing, i int) *segment.Remote {
	if r.o.Described == nil || !r.offline || i < 0 {
		return nil
	}
	d, ok := r.o.Described(found.logs[i])
	if !ok {
		return nil
	}
	if i+1 < len(found.logs) {
		d = d.Until(found.logs[i+1])
	}
	return &d
}
