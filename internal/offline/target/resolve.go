package target

import (
	"path/filepath"
	"slices"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Resolve returns the partitions in paths, without duplicates. Each path is a log directory, a partition directory, or
// a file of a segment; links are followed. The result is in the order of paths, and by name within a log directory.
// Directories that await deletion are included only if they are named directly.
//
// The error is a *fs.PathError, or explains why a path is none of the three.
func Resolve(fsys vfs.FS, paths []string) ([]Target, error) {
	r := resolver{fs: fsys, several: len(paths) > 1, isLogDir: map[string]bool{}}
	var expanded []string // the directories that a shell has listed for DIR/*
	for _, path := range paths {
		info, err := layout.Stat(fsys, path)
		if err != nil {
			return nil, err
		}
		switch {
		case info.IsDir():
			err = r.addDir(filepath.Clean(path))
		case r.several && selectsDir(path):
			expanded = append(expanded, Absolute(filepath.Dir(path)))
			err = r.addDir(filepath.Dir(path))
		default:
			err = r.addFile(path)
		}
		if err != nil {
			return nil, err
		}
	}
	checkpoints := new(checkpoint.Cache)
	for i, t := range r.found {
		r.found[i].Checkpoints = checkpoints
		r.found[i].named = !t.whole && !slices.Contains(expanded, filepath.Dir(Absolute(t.Dir)))
	}
	return mergeDuplicates(r.found), nil
}

// resolver is one call of [Resolve].
type resolver struct {
	fs       vfs.FS
	several  bool // there are several paths, which may come from a wildcard
	found    []Target
	isLogDir map[string]bool // by parent of a partition directory
}

// mergeDuplicates merges targets with the same directory, as when a partition and its log directory are both named.
func mergeDuplicates(all []Target) []Target {
	indexOf := make(map[string]int, len(all))
	out := all[:0]
	for _, t := range all {
		dir := Absolute(t.Dir)
		if i, found := indexOf[dir]; found {
			out[i].merge(t)
		} else {
			indexOf[dir] = len(out)
			out = append(out, t)
		}
	}
	return out
}

// merge adds what another target selects in the same directory.
func (t *Target) merge(other Target) {
	t.whole = t.whole || other.whole
	t.named = t.named || other.named
	if other.Segments == nil {
		t.Segments = nil
	}
	for _, base := range other.Segments {
		if !t.Selects(base) {
			t.Segments = append(t.Segments, base)
		}
	}
}

// partitionTarget describes a partition directory that was named directly. Its parent counts as its log directory if it
// looks like one.
func (r *resolver) partitionTarget(path string) Target {
	name, _ := layout.PartitionDirAt(path)
	t := newTarget(path, name)
	parent := filepath.Dir(Absolute(path))
	if _, listed := r.isLogDir[parent]; !listed {
		entries, err := r.fs.ReadDir(parent)
		r.isLogDir[parent] = err == nil && layout.IsLogDir(entries)
	}
	if r.isLogDir[parent] {
		t.LogDir = parent
	}
	return t
}

// addDir adds a partition directory, or those in a log directory. Among several paths, a directory such as
// lost+found is no error, because a wildcard matches it.
func (r *resolver) addDir(path string) error {
	found, err := layout.FindPartitionDirs(r.fs, path)
	for _, l := range found {
		if l.Path == path {
			r.found = append(r.found, r.partitionTarget(path))
			return nil
		}
		t := newTarget(l.Path, l.PartitionDir)
		t.LogDir = path
		t.whole = true
		if l.Lost != nil {
			t.linkErr = layout.BrokenLink(l.Path, l.Lost)
		}
		r.found = append(r.found, t)
	}
	if r.several && layout.IsSystemName(filepath.Base(path)) {
		return nil
	}
	return err
}

func newTarget(dir string, f layout.PartitionDir) Target {
	return Target{Dir: dir, Topic: f.Topic, Partition: f.Partition, State: f.State}
}

// Absolute returns the absolute path, or path itself if the working directory is unknown.
func Absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// SameDir reports whether two paths refer to the same directory, without following links.
func SameDir(a, b string) bool { return Absolute(a) == Absolute(b) }
