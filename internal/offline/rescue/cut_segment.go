package rescue

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/repair"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// planSegment plans to remove n records. Even if n is 0, it rebuilds missing indexes, because an interrupted run may
// have stopped after removing the records.
func (c *cutter) planSegment(s segmentFile, n int, disk string, config commitlog.Config) error {
	if n > 0 && c.erases() {
		c.checkLinks(s.path(layout.Log))
		c.add(step{file: s.path(layout.Log), disk: disk, writeBytes: s.size, readBytes: s.size,
			what: fmt.Sprintf("remove %d of its records", n), do: func() error { return c.replace(s) }})
	} else if n > 0 {
		c.add(step{file: s.path(layout.Log), disk: disk, writeBytes: 2 * s.size, readBytes: s.size,
			what: fmt.Sprintf("keep a copy, and remove %d of its records", n), do: func() error { return c.replace(s) }})
	} else if _, err := c.FS.Stat(s.path(layout.OffsetIndex)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c.add(step{file: s.path(layout.Log), what: "rebuild its offset and time index",
		do: func() error { return c.writeIndexes(s, config) }})
	return c.planKeyIndex(s)
}

// replace rewrites a segment. The indexes are removed before the rename, so that a broker never sees stale positions.
func (c *cutter) replace(s segmentFile) error {
	name := s.path(layout.Log)
	fresh := name + segment.CleanedSuffix // Kafka and Tidemark remove leftover .cleaned files
	info, err := c.FS.Stat(name)
	if err != nil {
		return err
	}
	if err := c.createLike(fresh, info, func(out vfs.File) error { return c.filter(rawSegments(s)[0], out) }); err != nil {
		return err
	}
	if err := c.changeFingerprint(fresh, info); err != nil {
		return err
	}
	if !c.erases() {
		if err := c.backUpFile(name); err != nil {
			return err
		}
	}
	for _, derived := range repair.DerivedFiles(s.base) {
		if err := repair.RemoveDurably(c.FS, filepath.Join(s.dir, derived)); err != nil {
			return err
		}
	}
	if err := c.updateManifest(s, fresh); err != nil {
		return err
	}
	if err := c.FS.Rename(fresh, name); err != nil {
		return err
	}
	return c.FS.SyncDir(s.dir)
}

// updateManifest records the size of a segment's replacement. A replica would otherwise treat the shorter file as a
// loss, and fetch the removed records again.
func (c *cutter) updateManifest(s segmentFile, replacement string) error {
	info, err := c.FS.Stat(replacement)
	if err != nil {
		return err
	}
	manifest, err := dataloss.ReadManifest(c.FS, s.dir)
	if err != nil || manifest.Sizes[s.base] <= info.Size() {
		return err
	}
	lost := max(manifest.Sizes[s.base]-s.size, 0) // an earlier loss must stay detectable
	manifest.Sizes[s.base] = info.Size() + lost
	return manifest.Write(c.FS, s.dir)
}

// filter writes a segment to out without the matching records. Batches without a match are copied unchanged.
func (c *cutter) filter(s rawlog.Segment, out vfs.File) error {
	w := bufio.NewWriterSize(io.NewOffsetWriter(out, 0), 256<<10)
	size, largest := int64(0), record.NoTimestamp
	err := c.eachEntry(s, func(h record.Header, entry []byte) error {
		c.advance(int64(len(entry)))
		matches, err := c.countMatches(h, entry)
		hit := matches > 0
		if err == nil && hit {
			entry, err = rawlog.RemoveRecords(entry, largest, c.matches)
		}
		if err != nil {
			return err
		}
		if hit {
			h = record.Batch(entry).Header()
		}
		if size += int64(len(entry)); size > math.MaxInt32 {
			return errors.New("the rewritten segment would exceed 2 GiB")
		}
		largest = max(largest, h.MaxTimestamp)
		_, err = w.Write(entry)
		return err
	})
	return cmp.Or(err, w.Flush())
}

// eachEntry calls visit for each batch of a segment. It fails at corruption.
func (c *cutter) eachEntry(s rawlog.Segment, visit func(record.Header, []byte) error) error {
	r := rawlog.NewCursor(c.FS, []rawlog.Segment{s}, rawlog.Options{Checksums: true})
	defer r.Close()
	for r.Next() {
		entry, err := r.Batch()
		if err == nil {
			err = cmp.Or(visit(r.Header(), entry), c.ctx.Err())
		}
		if err != nil {
			return fmt.Errorf("%s, offset %d: %w", s.Name, r.Header().BaseOffset, err)
		}
	}
	return adviseRepair(r.Err())
}

func (c *cutter) countMatches(h record.Header, entry []byte) (n int, err error) {
	if !c.mayHoldCandidate(&h) {
		return 0, nil
	}
	if err := c.it.Reset(entry, record.IterOptions{}); err != nil {
		return 0, err
	}
	defer c.it.Close()
	for c.it.Next() {
		if c.matches(c.it.Record()) {
			n++
		}
	}
	return n, c.it.Err()
}

func (c *cutter) openSegment(fsys vfs.FS, s segmentFile, config segment.Config) *segment.Segment {
	env := &segment.Env{Files: filecache.New(fsys, 8), Logger: slog.New(slog.DiscardHandler),
		Metrics: new(segment.Metrics), Clock: c.Clock}
	env.SetDir(s.dir)
	return segment.Open(env, s.base, config, 0)
}

// writeIndexes runs the broker's recovery in memory and stores its result. The offset index comes last, because Kafka
// rebuilds both indexes only if that one is missing.
func (c *cutter) writeIndexes(s segmentFile, config commitlog.Config) error {
	scratch := vfs.Overlay(c.FS)
	opened := c.openSegment(scratch, s, segment.Config{IndexIntervalBytes: int64(config.IndexIntervalBytes),
		MaxIndexBytes: int64(config.SegmentIndexBytes)})
	defer opened.Release()
	if _, err := opened.Recover(false, 0, func(record.Header, func() ([]byte, error)) error { return nil }); err != nil {
		return err
	}
	for _, suffix := range []string{layout.TimeIndex, layout.OffsetIndex} {
		data, err := vfs.ReadFile(scratch, s.path(suffix))
		if err == nil {
			err = vfs.WriteFileAtomic(c.FS, s.path(suffix), data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
