package rescue

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"strconv"

	"tidemark/internal/offline/owner"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/repair"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// unfinishedFolder marks an incomplete copy. Brokers refuse to start on a folder that is not named like a partition.
const unfinishedFolder = "unfinished_copy_of_tidemark_log_as_of"

func (r *rewind) planTarget() error {
	r.To = filepath.Clean(r.To)
	for r.disk = r.To; r.disk != filepath.Dir(r.disk); r.disk = filepath.Dir(r.disk) {
		if _, err := r.FS.Stat(r.disk); err == nil {
			break
		} else if rawlog.IgnoreAbsent(err) != nil {
			return err
		}
	}
	r.target = map[*directory]*directory{}
	for i, d := range r.node.dirs {
		if r.isInside(r.disk, d.path) || r.isInside(d.path, r.To) {
			return fmt.Errorf("%s and the log directory %s overlap: choose another place for the copy", r.To, d.path)
		}
		to := &directory{path: r.To, checkpoints: map[string]checkpoint.Offsets{}}
		if len(r.node.dirs) > 1 {
			to.path = filepath.Join(r.To, strconv.Itoa(i+1))
		}
		for _, name := range checkpointFiles {
			to.checkpoints[name] = checkpoint.Offsets{}
		}
		r.target[d] = to
	}
	entries, err := r.FS.ReadDir(r.To)
	if rawlog.IgnoreAbsent(err) != nil {
		return err
	}
	what := "create the directory"
	if r.isUnfinished() {
		what = "remove the unfinished copy in it"
	} else if len(entries) > 0 {
		return fmt.Errorf("%s is not empty: give a new or empty directory as the last argument", r.To)
	}
	r.add(step{file: r.To, what: what, do: func() error { return r.begin(entries) }})
	return nil
}

// isUnfinished reports whether an interrupted run has left a copy on which no broker can have worked.
func (r *rewind) isUnfinished() bool {
	exists := func(path ...string) bool {
		_, err := r.FS.Stat(filepath.Join(path...))
		return err == nil
	}
	for _, d := range r.target {
		if exists(d.path, layout.LockFile) && !exists(d.path, unfinishedFolder) {
			return false
		}
	}
	return exists(r.To, unfinishedFolder)
}

// isInside reports whether path is dir or lies below it, whatever links lead there.
func (r *rewind) isInside(path, dir string) bool {
	if rel, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(rel) {
		return true
	}
	placeOf := func(path string) (place vfs.Place) {
		if info, err := r.FS.Stat(path); err == nil {
			place, _ = vfs.PlaceOf(info)
		}
		return place
	}
	outer := placeOf(dir)
	for below := (vfs.Place{}); ; path += "/.." { // filepath.Dir would not follow links
		switch here := placeOf(path); here {
		case below, vfs.Place{}:
			return false
		case outer:
			return true
		default:
			below = here
		}
	}
}

// begin marks the directories as unfinished, and removes what an earlier run has left.
func (r *rewind) begin(leftovers []fs.DirEntry) error {
	if err := r.mark(r.To, r.node.dirs[0]); err != nil {
		return err
	}
	if err := r.lock(r.To); err != nil {
		return err
	}
	for _, e := range leftovers {
		if e.Name() != unfinishedFolder && e.Name() != layout.LockFile {
			if err := r.FS.RemoveAll(filepath.Join(r.To, e.Name())); err != nil {
				return err
			}
		}
	}
	for _, d := range r.node.dirs {
		if err := r.mark(r.target[d].path, d); err != nil {
			return err
		}
	}
	return nil
}

// mark creates a directory of the copy. It and its new parents get the owner of the source.
func (r *rewind) mark(dir string, source *directory) error {
	if err := r.FS.MkdirAll(filepath.Join(dir, unfinishedFolder), 0o755); err != nil {
		return err
	}
	for ; ; dir = filepath.Dir(dir) {
		if dir != r.disk || dir == r.To {
			owner.Like(r.FS, dir, source.path)
		}
		if err := r.FS.SyncDir(dir); err != nil || dir == r.disk {
			return err
		}
	}
}

// finish makes the copy usable. It gets no clean marker, which would claim that the node has lost no record.
func (r *rewind) finish() error {
	if err := errors.Join(r.checkCommits(), r.checkShareState()); err != nil {
		return err
	}
	for _, d := range r.node.dirs {
		if err := r.checkUnused(d.path); err != nil { // a broker may have started meanwhile
			return err
		}
		for _, name := range []string{layout.BootstrapFile, layout.MetaPropertiesFile} {
			err := r.copyFile(r.FS, d.file(name), r.target[d].file(name), math.MaxInt64)
			if rawlog.IgnoreAbsent(err) != nil {
				return err
			}
		}
		if err := r.writeCheckpoints(r.target[d]); err != nil {
			return err
		}
	}
	for _, d := range r.node.dirs {
		if err := repair.RemoveDurably(r.FS, r.target[d].file(unfinishedFolder)); err != nil {
			return err
		}
	}
	return repair.RemoveDurably(r.FS, filepath.Join(r.To, unfinishedFolder))
}
