package rescue

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/vfs"
)

// segmentFile describes a .log file.
type segmentFile struct {
	dir         string
	base, limit int64 // limit is the next base offset, or batchlog.NoLimit
	size        int64
	modifiedMs  int64
}

func (s segmentFile) path(suffix string) string {
	return filepath.Join(s.dir, layout.FileName(s.base, suffix))
}

func listSegments(fsys vfs.FS, dir string) (segments []segmentFile, err error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		base, suffix, _ := layout.ParseFile(e.Name())
		if suffix != layout.Log {
			continue
		}
		info, err := fsys.Stat(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		if n := len(segments); n > 0 {
			segments[n-1].limit = base
		}
		segments = append(segments, segmentFile{dir: dir, base: base, limit: batchlog.NoLimit, size: info.Size(),
			modifiedMs: info.ModTime().UnixMilli()})
	}
	return segments, nil
}

// firstWrittenAfter returns the base offset of the first segment whose file changed after a time, or else of the last.
func firstWrittenAfter(segments []segmentFile, timeMs int64) (base int64) {
	for _, s := range segments {
		base = s.base
		if s.modifiedMs > timeMs {
			break
		}
	}
	return base
}

func sizeOf(segments []segmentFile) (bytes int64) {
	for _, s := range segments {
		bytes += s.size
	}
	return bytes
}

func rawSegments(segments ...segmentFile) []rawlog.Segment {
	raw := make([]rawlog.Segment, len(segments))
	for i, s := range segments {
		raw[i] = rawlog.Segment{Name: s.path(layout.Log), Base: s.base, Limit: s.limit, Size: s.size}
	}
	return raw
}

// storedLog is a log as a broker would find it, with an interrupted compaction completed in memory. It includes the
// records below the log start offset that are still in the files.
type storedLog struct {
	*commitlog.Reader
	runner   *planRunner
	fs       vfs.FS // includes the in-memory changes made by opening the log
	segments []segmentFile
	exists   bool // the directory has a segment on disk
}

// readLog opens a partition's log, calls fn with it, and closes it. It changes no file.
func (p *planRunner) readLog(f *partitionDir, fn func(*storedLog) error) error {
	onDisk, err := listSegments(p.FS, f.path)
	if err != nil {
		return err
	}
	l := &storedLog{runner: p, fs: vfs.Overlay(p.FS), exists: len(onDisk) > 0}
	l.Reader, err = commitlog.OpenReader(commitlog.Options{Files: filecache.New(l.fs, 16), Dir: f.path, Topic: f.Topic,
		Partition: f.Partition, Config: commitlog.DefaultConfig()})
	if err != nil {
		return err
	}
	if l.segments, err = listSegments(l.fs, f.path); err == nil {
		err = fn(l)
	}
	return errors.Join(err, l.Close())
}

// cursor begins at the start of the segment that holds an offset. It warns about corruption and skips it. Without
// checksums, it reads only batch headers.
func (l *storedLog) cursor(offset int64, checksums bool) *rawlog.Cursor {
	segments := rawSegments(l.segments...)
	return rawlog.NewCursor(l.fs, segments[rawlog.SegmentFor(segments, offset):],
		rawlog.Options{Checksums: checksums, OnCorruption: l.runner.warnOfCorruption})
}

// warnOfCorruption warns once for each file, although a tool may read it several times.
func (p *planRunner) warnOfCorruption(c rawlog.Corruption) error {
	if !c.UnwrittenTail() && !slices.Contains(p.corruptFiles, c.Err.File) {
		p.corruptFiles = append(p.corruptFiles, c.Err.File)
		p.warnIncomplete("corrupt", "%v; the corrupt batches of this file were not examined; run tidemark log verify", c.Err)
	}
	return nil
}

// warnOfCorruptEnd reports a last batch that is left out because it is corrupt.
func (l *storedLog) warnOfCorruptEnd(f *partitionDir) error {
	x, err := target.CheckEnd(target.Target{Dir: f.path, LogDir: f.dir.path, Topic: f.Topic, Partition: f.Partition,
		State: f.State}, l.Reader)
	if x != nil {
		l.runner.warnIncomplete("corrupt", "%s: the last batch is corrupt, so the records from offset %d on are left out; "+
			"run tidemark log verify", f.path, x.StartOffset)
	}
	return err
}

// verify warns of the corrupt batches among the offsets [from, to).
func (l *storedLog) verify(from, to int64) error {
	c := l.cursor(from, true)
	defer c.Close()
	for next := from; next < to && l.runner.ctx.Err() == nil && c.Next(); {
		next = c.Header().NextOffset()
	}
	return cmp.Or(c.Err(), l.runner.ctx.Err())
}

// eachBatch calls visit for each batch from the start of the segment that contains offset. It reads only headers.
func (l *storedLog) eachBatch(offset int64, visit func(*rawlog.Cursor)) error {
	c := l.cursor(offset, false)
	defer c.Close()
	for l.runner.ctx.Err() == nil && c.Next() {
		visit(c)
	}
	return cmp.Or(c.Err(), l.runner.ctx.Err())
}

// eachRecord calls visit for each intact record of a partition, including markers.
func (p *planRunner) eachRecord(f *partitionDir, visit func(record.Header, *record.Record)) error {
	return p.readLog(f, func(l *storedLog) error {
		c := l.cursor(0, true)
		defer c.Close()
		for p.ctx.Err() == nil && c.Next() {
			if err := c.EachRecord(record.IterOptions{}, func(r *record.Record) { visit(c.Header(), r) }); err != nil {
				return err
			}
		}
		return cmp.Or(c.Err(), p.ctx.Err())
	})
}

// epochs returns the entries of leader-epoch-checkpoint, or none if the file is malformed.
func (l *storedLog) epochs() ([]checkpoint.EpochEntry, error) {
	file, err := checkpoint.OpenLeaderEpochs(l.fs, filepath.Join(l.Dir(), layout.LeaderEpochFile))
	if errors.As(err, new(*checkpoint.MalformedError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return file.Entries(), nil
}

// startOffset returns the log start offset of the log in a directory.
func (l *storedLog) startOffset(f *partitionDir) (int64, error) {
	if f.State != layout.Live {
		return target.DeletedStart(l.fs, f.path)
	}
	return logdir.OwnStartOffset(l.fs, f.dir.path, f.path, f.checkpointed(checkpoint.LogStartOffsetFile)), nil
}

// endOfEpoch returns the offset at which the first leader epoch after the given one began, or batchlog.NoLimit.
func (l *storedLog) endOfEpoch(epoch int32) (int64, error) {
	epochs, err := l.epochs()
	if i := slices.IndexFunc(epochs, func(e checkpoint.EpochEntry) bool { return e.Epoch > epoch }); i >= 0 {
		return epochs[i].StartOffset, nil
	}
	return batchlog.NoLimit, err
}

// adviseRepair adds the remedy to an error that reports corruption.
func adviseRepair(err error) error {
	if batchlog.AsCorruption(err) != nil || errors.As(err, new(*checkpoint.MalformedError)) {
		return fmt.Errorf("%w; run tidemark log repair first", err)
	}
	return err
}
