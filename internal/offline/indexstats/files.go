package indexstats

import (
	"cmp"
	"io/fs"
	"math"
	"path/filepath"
	"syscall"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// entrySizes lists the indexes that a broker preallocates.
var entrySizes = map[string]int64{layout.OffsetIndex: index.OffsetEntrySize, layout.TimeIndex: index.TimeEntrySize}

func path(dir string, base int64, suffix string) string {
	return filepath.Join(dir, layout.FileName(base, suffix))
}

// UsedBytes returns the size of a segment's file without its preallocated space, or -1 if the file does not exist. For
// a preallocated .log file, the result is rounded up to a block.
func UsedBytes(fsys vfs.FS, name string, active bool) (int64, error) {
	info, err := fsys.Stat(name)
	if err != nil {
		return -1, rawlog.IgnoreAbsent(err)
	}
	if !mayBePadded(info, active) {
		return info.Size(), nil
	}
	f, err := fsys.Open(name)
	if err != nil {
		return -1, rawlog.IgnoreAbsent(err)
	}
	defer f.Close()
	return usedBytes(f, name, info, active)
}

// mayBePadded also covers a sparse file of an inactive segment, which a crash during a roll can leave behind.
func mayBePadded(info fs.FileInfo, active bool) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return active || ok && stat.Blocks*512 < info.Size()
}

func usedBytes(f vfs.File, name string, info fs.FileInfo, active bool) (int64, error) {
	if !mayBePadded(info, active) {
		return info.Size(), nil
	}
	end, width := rawlog.DataEnd(f, info.Size()), entrySizes[filepath.Ext(name)]
	if width == 0 || end == 0 || end == info.Size() && !active {
		return end, nil
	}
	rawlog.DisableReadAhead(f)
	defer filecache.FindUncached(f, end).Evict(f, 0, math.MaxInt64) // or a measurement would find the pages read here
	entries, err := rawlog.CountEntries(f, end, width)
	return entries * width, err
}

// Measure returns the statistics of the selected segments from the sizes of their files. It reads no batches, and
// leaves the residency unknown. Errors come from the disk.
func Measure(fsys vfs.FS, t target.Target, cfg commitlog.Config) (Stats, error) {
	listing, err := rawlog.ListDir(fsys, t.Dir)
	if err != nil {
		return New(cfg), err
	}
	return measure(fsys, t, cfg, listing, nil)
}

// SampleAndMeasure combines [SampleIndexes] and [Measure], and opens no file twice.
func SampleAndMeasure(fsys vfs.FS, t target.Target, cfg commitlog.Config, listing *rawlog.Listing,
) (sample KindResidency, st Stats, err error) {
	sizes := map[string]int64{}
	for file := range sampledIndexes(fsys, t.Dir, listing.Logs) {
		sample.add(file)
		sizes[file.File] = file.Bytes
	}
	st, err = measure(fsys, t, cfg, listing, sizes)
	return sample, st, err
}

// measure takes the [UsedBytes] of some files from known.
func measure(fsys vfs.FS, t target.Target, cfg commitlog.Config, listing *rawlog.Listing, known map[string]int64,
) (Stats, error) {
	st := New(cfg)
	for i, base := range listing.Logs {
		if !t.Selects(base) {
			continue
		}
		active := listing.NextBase(i) < 0
		used := func(suffix string) (int64, error) {
			name := path(t.Dir, base, suffix)
			if bytes, found := known[name]; found {
				return bytes, nil
			}
			return UsedBytes(fsys, name, active)
		}
		log, logErr := used(layout.Log)
		offsets, offsetsErr := used(layout.OffsetIndex)
		times, timesErr := used(layout.TimeIndex)
		if err := cmp.Or(logErr, offsetsErr, timesErr); err != nil {
			return st, err
		}
		st.AddSegment(Segment{Dir: t.Dir, BaseOffset: base, SizeBytes: log, Active: active, NoIndex: min(offsets, times) < 0,
			OffsetEntries: offsets / index.OffsetEntrySize, TimeEntries: times / index.TimeEntrySize})
	}
	return st, nil
}

// Config returns the config of a target's topic. If segment.index.bytes is unknown because the broker's properties are
// missing, it takes the size to which the broker has preallocated the active indexes.
func Config(fsys vfs.FS, t target.Target, settings *target.Settings) commitlog.Config {
	cfg, set := settings.Topic(t)
	if set["segment.index.bytes"] != "" || settings.HasProperties() || t.OnlyInBucket() {
		return cfg
	}
	listing, err := rawlog.ListDir(fsys, t.Dir)
	if err != nil || len(listing.Logs) == 0 {
		return cfg
	}
	base := listing.Logs[len(listing.Logs)-1]
	name := path(t.Dir, base, layout.OffsetIndex)
	offsets, offsetsErr := rawlog.FileSize(fsys, name)
	times, timesErr := rawlog.FileSize(fsys, path(t.Dir, base, layout.TimeIndex))
	// Both files are preallocated to the same limit, rounded down to whole entries, so their sizes differ by less than
	// one entry.
	limit := max(offsets, times)
	if cmp.Or(offsetsErr, timesErr) != nil || limit == int64(cfg.SegmentIndexBytes) ||
		limit-min(offsets, times) >= index.TimeEntrySize {
		return cfg
	}
	if used, err := UsedBytes(fsys, name, true); err == nil && 0 <= used && used+index.OffsetEntrySize <= offsets {
		cfg.SegmentIndexBytes = int32(limit)
	}
	return cfg
}
