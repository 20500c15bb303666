package metalog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/vfs"
)

// Discard renames the log's files so that Kafka ignores them. It does not rename the directory, because that would stop
// Kafka from starting. It removes quorum-state first and then works from the newest segment backwards, so a crash
// leaves a prefix of the log and a node that cannot vote.
func (r *Replica) Discard() error { return r.discardExcept() }

func (r *Replica) discardExcept(keep ...string) error {
	if err := errors.Join(r.Abandon(), r.RemoveState()); err != nil {
		return err
	}
	// The segments go first. After a crash, only the other files can reveal a corrupt epoch in the last remaining batch.
	if err := r.renameMatching(isSegment); err != nil {
		return err
	}
	return r.renameMatching(func(e fs.DirEntry) bool { return !slices.Contains(keep, e.Name()) })
}

// renameMatching durably gives the files their names as discarded files, from the newest backwards.
func (r *Replica) renameMatching(matches func(fs.DirEntry) bool) error {
	entries, err := r.list()
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(entries) {
		if name := e.Name(); !strings.HasPrefix(name, "cut-") && matches(e) {
			if err := r.fs().Rename(filepath.Join(r.dir, name), filepath.Join(r.dir, asideName(entries, name))); err != nil {
				return err
			}
		}
	}
	return r.fs().SyncDir(r.dir)
}

// asideName returns a name for a discarded file that does not overwrite an earlier one.
func asideName(entries []fs.DirEntry, name string) string {
	aside := "cut-" + name + ".old"
	for i := 1; slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == aside }); i++ {
		aside = fmt.Sprintf("cut-%s.%d.old", name, i)
	}
	return aside
}

// setAside renames an unusable file.
func (l *Log) setAside(name string, cause error) error {
	kept, err := vfs.SetAside(l.fs(), name)
	if err == nil {
		l.o.Repairs.Add(1)
		l.o.Logger.Warn("renamed an unusable file of the metadata log", "file", name, "kept", kept,
			"error", cause)
	}
	return err
}
