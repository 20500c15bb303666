package repair

import (
	"context"
	"path/filepath"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// IndexKeys is like [Summarize], but writes key indexes.
func IndexKeys(ctx context.Context, fsys vfs.FS, t target.Target, o Options) (BuildResult, error) {
	if o.Apply {
		if err := removeOrphanedKeyIndexes(fsys, t.Dir); err != nil {
			return BuildResult{}, err
		}
	}
	return buildMissing(ctx, fsys, t, o, "indexed", (*segment.Segment).LacksKeyIndex, func(s *segment.Segment) error {
		return keyindexer.Write(ctx, s, s.KeyIndexFile().On(fsys), nil)
	})
}

// removeOrphanedKeyIndexes removes the files that Kafka has left behind when it deleted their segments.
func removeOrphanedKeyIndexes(fsys vfs.FS, dir string) error {
	listing, err := rawlog.ListDir(fsys, dir)
	if err != nil {
		return err
	}
	for _, name := range listing.Others {
		base, suffix, ok := layout.ParseOwnFile(name)
		if ok && suffix == layout.KeyIndex && !listing.Files[base].Has(layout.Log) {
			if err := rawlog.IgnoreAbsent(fsys.Remove(filepath.Join(dir, name))); err != nil {
				return err
			}
		}
	}
	return nil
}
