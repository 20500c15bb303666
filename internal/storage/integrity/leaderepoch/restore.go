package leaderepoch

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// Restore derives the leader epochs of a partition from its batches. The argument old is the content of the
// malformed leader-epoch-checkpoint; it supplies the latest epoch if that epoch has no batch yet. It returns only I/O
// errors.
func Restore(fsys vfs.FS, dir string, old []byte) ([]checkpoint.EpochEntry, error) {
	r := epochReader{fs: fsys, dir: dir, end: -1}
	if err := r.read(); err != nil {
		return nil, err
	}
	last, ok := emptyEpoch(old, max(r.end, 0))
	if n := len(r.entries); ok && (n == 0 || last.Epoch > r.entries[n-1].Epoch) {
		r.entries = append(r.entries, last)
	}
	return r.entries, nil
}

type epochReader struct {
	fs             vfs.FS
	dir            string
	entries        []checkpoint.EpochEntry
	end            int64 // offset after the last batch read, or -1
	lastBeganEpoch bool  // the last entry comes from the last batch read
	// dropped is the epoch that the last batch has contradicted, with the offset of that batch, or nil.
	dropped *checkpoint.EpochEntry
}

// read collects the epochs of all segments. Leader epochs never decrease, so a segment needs no scan if it starts with
// the same epoch as the next segment.
func (r *epochReader) read() error {
	var bases []int64
	err := vfs.EachEntry(r.fs, r.dir, func(e fs.DirEntry) error {
		if base, kind, ok := layout.ParseFile(e.Name()); ok && kind == layout.Log && !e.IsDir() {
			bases = append(bases, base)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Sort(bases)
	firsts := make([]record.Header, len(bases))
	for i, base := range bases {
		if firsts[i], err = FirstHeader(r.fs, r.dir, base); err != nil {
			return err
		}
	}
	for i, base := range bases {
		if i+1 < len(bases) && sameEpoch(firsts[i], firsts[i+1]) {
			r.note(bases[0], firsts[i])
			continue
		}
		if err := r.readSegment(bases[0], base); err != nil {
			return err
		}
	}
	return nil
}

func logPath(dir string, base int64) string {
	return filepath.Join(dir, layout.FileName(base, layout.Log))
}

// FirstHeader returns the header of the first batch in a segment, or the zero value if there is none.
func FirstHeader(fsys vfs.FS, dir string, base int64) (record.Header, error) {
	f, err := fsys.Open(logPath(dir, base))
	if err != nil {
		return record.Header{}, err
	}
	defer f.Close()
	return firstHeader(segment.FillUnreadable(f))
}

func sameEpoch(a, b record.Header) bool {
	return a.Magic == 2 && b.Magic == 2 && a.LeaderEpoch == b.LeaderEpoch
}

// firstHeader returns the zero value if a file does not begin with a header.
func firstHeader(log io.ReaderAt) (record.Header, error) {
	var head [record.HeaderSize]byte
	n, err := log.ReadAt(head[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return record.Header{}, err
	}
	h, err := record.ParseHeader(head[:n])
	if err != nil {
		return record.Header{}, nil //nolint:nilerr // the scan of the segment skips the corruption
	}
	return h, nil
}

// readSegment collects the epochs of a segment.
func (r *epochReader) readSegment(logBase, base int64) error {
	f, err := r.fs.Open(logPath(r.dir, base))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return eachHeader(context.Background(), segment.FillUnreadable(f), info.Size(), base, batchlog.NoLimit,
		func(h record.Header) { r.note(logBase, h) })
}

// eachHeader calls fn for the batches of a file with the offsets [base, limit), and skips corruption.
func eachHeader(ctx context.Context, log io.ReaderAt, size, base, limit int64, fn func(record.Header)) error {
	var batches batchlog.Reader
	batches.Reset(log, 0, size, batchlog.Options{Base: base, Limit: limit, Gaps: true})
	for ctx.Err() == nil {
		if batches.Next() {
			fn(batches.Header())
		} else if !batches.SkipCorruption() {
			return batchlog.IgnoreCorruption(batches.Err())
		}
	}
	return ctx.Err()
}

// note records the epoch of a batch. logBase is the base offset of the log.
func (r *epochReader) note(logBase int64, h record.Header) {
	start := h.BaseOffset
	if d := r.dropped; d != nil && h.LeaderEpoch >= d.Epoch {
		// In the epochs 0, 1, 0, 1, either batch in the middle may be the corrupt one. If the entry begins at the second
		// of them, both contradict the entries, so neither is served before another replica has confirmed it.
		start = d.StartOffset
		r.entries = slices.DeleteFunc(r.entries, func(e checkpoint.EpochEntry) bool { return e.StartOffset >= start })
	}
	r.dropped = nil
	if n := len(r.entries); r.lastBeganEpoch && 0 <= h.LeaderEpoch && h.LeaderEpoch < r.entries[n-1].Epoch {
		// One of the two epochs is corrupt. Keep the lower one, because an epoch that is too high would hide all later
		// ones: of the epochs 3, 900, 3, 4, only 3 and 900 would get an entry.
		r.dropped = &checkpoint.EpochEntry{Epoch: r.entries[n-1].Epoch, StartOffset: h.BaseOffset}
		if n == 1 {
			r.entries[0].Epoch = h.LeaderEpoch
		} else {
			r.entries = r.entries[:n-1]
		}
	}
	n := len(r.entries)
	r.lastBeganEpoch = h.LeaderEpoch >= 0 && (n == 0 || r.entries[n-1].Epoch < h.LeaderEpoch)
	if r.lastBeganEpoch {
		if r.end < 0 { // the first epoch also covers earlier records that compaction removed
			start = min(start, logBase)
		}
		r.entries = append(r.entries, checkpoint.EpochEntry{Epoch: h.LeaderEpoch, StartOffset: start})
	}
	r.end = h.NextOffset()
}

// emptyEpoch searches the text of a checkpoint for an epoch that begins at the end of the log.
func emptyEpoch(data []byte, end int64) (e checkpoint.EpochEntry, ok bool) {
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) != 2 || !strings.HasSuffix(line, "\n") {
			continue
		}
		epoch, epochErr := strconv.ParseInt(fields[0], 10, 32)
		start, startErr := strconv.ParseInt(fields[1], 10, 64)
		if epochErr == nil && startErr == nil && epoch >= 0 && start == end && (!ok || int32(epoch) > e.Epoch) {
			e = checkpoint.EpochEntry{Epoch: int32(epoch), StartOffset: start}
			ok = true
		}
	}
	return e, ok
}

// InUse reports whether the last of the segments with these base offsets have leader epochs. It tries two segments
// because the last may be empty. If thorough is set, it also looks past a corrupt first batch.
func InUse(fsys vfs.FS, dir string, bases []int64, thorough bool) bool {
	r := epochReader{fs: fsys, dir: dir}
	for _, base := range bases[max(len(bases)-2, 0):] {
		h, err := FirstHeader(fsys, dir, base)
		if err == nil && h.SizeBytes == 0 && thorough {
			err = r.readSegment(base, base)
		}
		if err == nil && (Has(h) || len(r.entries) > 0) {
			return true
		}
	}
	return false
}
