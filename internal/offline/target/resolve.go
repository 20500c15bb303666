package target

import (
	"errors"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// Resolve returns the partitions in paths, without duplicates. Each path is a log directory, a partition directory, or
// a file of a segment; links are followed. The result is in the order of paths, and by name within a log directory.
// Directories that await deletion are included only if they are named directly.
//
// The error is a *fs.PathError, or explains why a path is none of the three.
func Resolve(fsys vfs.FS, paths []string) ([]Target, error) {
	var out []Target
	var expanded []string // the directories that a shell has listed for DIR/*
	for _, path := range paths {
		info, err := layout.Stat(fsys, path)
		if err != nil {
			return nil, err
		}
		folder := filepath.Clean(path)
		if !info.IsDir() {
			if len(paths) == 1 || !selectsDir(path) {
				if out, err = addFile(fsys, out, path, len(paths) > 1); err != nil {
					return nil, err
				}
				continue
			}
			folder = filepath.Dir(path)
			expanded = append(expanded, Absolute(folder))
		}
		found, err := resolveDir(fsys, folder)
		if err != nil && (len(paths) == 1 || !layout.IsSystemName(filepath.Base(folder))) { // DIR/* includes lost+found
			return nil, err
		}
		out = append(out, found...)
	}
	for i, t := range out {
		out[i].named = !t.whole && !slices.Contains(expanded, filepath.Dir(Absolute(t.Dir)))
	}
	return mergeDuplicates(out), nil
}

// LogDirs returns the log directories among paths, even if they hold no partition.
func LogDirs(fsys vfs.FS, paths []string) (out []string) {
	for _, path := range paths {
		if len(paths) > 1 && slices.Contains(dirFiles, filepath.Base(path)) {
			path = filepath.Dir(path)
		}
		entries, err := fsys.ReadDir(path)
		if path = filepath.Clean(path); err == nil && layout.IsLogDir(entries) && !layout.IsPartition(entries) &&
			!slices.Contains(out, path) {
			out = append(out, path)
		}
	}
	return out
}

// mergeDuplicates merges targets with the same directory, as when a partition and its log directory are both named.
func mergeDuplicates(all []Target) []Target {
	at := make(map[string]int, len(all))
	out := all[:0]
	for _, t := range all {
		i, twice := at[Absolute(t.Dir)]
		if !twice {
			at[Absolute(t.Dir)] = len(out)
			out = append(out, t)
			continue
		}
		before := &out[i]
		before.whole, before.named = before.whole || t.whole, before.named || t.named
		if before.Segments == nil || t.Segments == nil {
			before.Segments = nil
			continue
		}
		for _, base := range t.Segments {
			if !before.Selects(base) {
				before.Segments = append(before.Segments, base)
			}
		}
	}
	return out
}

// partitionTarget describes a partition directory that was named directly. Its parent counts as its log directory if it
// looks like one.
func partitionTarget(fsys vfs.FS, path string) Target {
	folder, _ := layout.PartitionDirAt(path)
	t := newTarget(path, folder)
	parent := filepath.Dir(Absolute(path))
	if entries, err := fsys.ReadDir(parent); err == nil && layout.IsLogDir(entries) {
		t.LogDir = parent
	}
	return t
}

func resolveDir(fsys vfs.FS, path string) (out []Target, err error) {
	found, err := layout.FindPartitionDirs(fsys, path)
	for _, l := range found {
		if l.Path == path {
			return []Target{partitionTarget(fsys, path)}, nil
		}
		t := newTarget(l.Path, l.PartitionDir)
		t.LogDir, t.whole = path, true
		if l.Lost != nil {
			t.linkErr = layout.BrokenLink(l.Path, l.Lost)
		}
		out = append(out, t)
	}
	return out, err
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

// ZooKeeperModeDirs returns the log directories of the targets that a broker in ZooKeeper mode wrote.
func ZooKeeperModeDirs(fsys vfs.FS, targets []Target) (dirs []string) {
	var all []string
	for _, t := range targets {
		if t.LogDir != "" && !slices.Contains(all, t.LogDir) {
			all = append(all, t.LogDir)
		}
	}
	for _, dir := range all {
		_, err := checkpoint.ReadMetaProperties(fsys, filepath.Join(dir, checkpoint.MetaPropertiesFile), all...)
		if errors.As(err, new(*checkpoint.ZooKeeperError)) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}
