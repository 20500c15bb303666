package commitlog

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// RestoreEpochs derives the leader epochs of a partition from its batches. The argument old is the content of the
// malformed leader-epoch-checkpoint; it supplies the latest epoch if that epoch has no batch yet. It returns only I/O
// errors.
func RestoreEpochs(fsys vfs.FS, dir string, old []byte) ([]checkpoint.EpochEntry, error) {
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
	fs      vfs.FS
	dir     string
	entries []checkpoint.EpochEntry
	end     int64 // offset after the last batch read, or -1
	added   bool  // the last entry comes from the last batch read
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
		if firsts[i], err = r.first(base); err != nil {
			return err
		}
	}
	for i, base := range bases {
		if i+1 < len(bases) && firsts[i].Magic == 2 && firsts[i+1].Magic == 2 &&
			firsts[i].LeaderEpoch == firsts[i+1].LeaderEpoch {
			r.note(bases[0], firsts[i])
			continue
		}
		if err := r.segment(bases[0], base); err != nil {
			return err
		}
	}
	return nil
}

func (r *epochReader) path(base int64) string {
	return filepath.Join(r.dir, layout.FileName(base, layout.Log))
}

// first returns the header of the first batch in a segment, or the zero value if there is none.
func (r *epochReader) first(base int64) (record.Header, error) {
	var head [record.HeaderSize]byte
	n, err := vfs.ReadPart(r.fs, r.path(base), head[:], 0)
	if err != nil {
		return record.Header{}, err
	}
	h, err := record.ParseHeader(head[:n])
	if err != nil {
		return record.Header{}, nil //nolint:nilerr // the scan of the segment ends there
	}
	return h, nil
}

// segment collects the epochs of a segment, up to the first unreadable header.
func (r *epochReader) segment(first, base int64) error {
	f, err := r.fs.Open(r.path(base))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	sc := record.NewScanner(f, 0, info.Size())
	for sc.Next() {
		r.note(first, sc.Header())
	}
	if errors.As(sc.Err(), new(*record.CorruptError)) {
		return nil
	}
	return sc.Err()
}

// note records the epoch of a batch. first is the base offset of the log.
func (r *epochReader) note(first int64, h record.Header) {
	if n := len(r.entries); r.added && 0 <= h.LeaderEpoch && h.LeaderEpoch < r.entries[n-1].Epoch {
		// One of the two epochs is corrupt. Keep the lower one, because a raised epoch would hide all later ones.
		if n == 1 {
			r.entries[0].Epoch = h.LeaderEpoch
		} else {
			r.entries = r.entries[:n-1]
		}
	}
	n := len(r.entries)
	if r.added = h.LeaderEpoch >= 0 && (n == 0 || r.entries[n-1].Epoch < h.LeaderEpoch); r.added {
		start := h.BaseOffset
		if r.end < 0 { // the first epoch also covers earlier records that compaction removed
			start = min(start, first)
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
		epoch, err1 := strconv.ParseInt(fields[0], 10, 32)
		start, err2 := strconv.ParseInt(fields[1], 10, 64)
		if err1 == nil && err2 == nil && epoch >= 0 && start == end && (!ok || int32(epoch) > e.Epoch) {
			e, ok = checkpoint.EpochEntry{Epoch: int32(epoch), StartOffset: start}, true
		}
	}
	return e, ok
}

// openEpochs reads leader-epoch-checkpoint. If the file is malformed, or is empty although the batches have epochs, it
// restores the epochs from the batches. A malformed file is kept under another name.
//
// Kafka takes the log directory offline for a malformed file, and leaves an empty file empty.
func (l *Log) openEpochs(found *dirListing) (*checkpoint.LeaderEpochs, error) {
	name := l.path(checkpoint.LeaderEpochFile)
	epochs, err := checkpoint.OpenLeaderEpochs(l.o.FS, name)
	malformed := errors.As(err, new(*checkpoint.MalformedError))
	if err != nil && !malformed {
		return nil, err
	}
	if !malformed && (len(epochs.Entries()) > 0 || !l.hasEpochs(found)) {
		return l.extendEpochs(epochs, found)
	}
	var old []byte
	kept := ""
	if malformed {
		if old, err = vfs.ReadFile(l.o.FS, name); err == nil {
			kept, err = vfs.SetAside(l.o.FS, name)
		}
		if err != nil {
			return nil, err
		}
	}
	entries, err := RestoreEpochs(l.o.FS, l.Dir(), old)
	if err != nil {
		return nil, err
	}
	l.o.Logger.Warn("the leader epoch checkpoint is unusable; restoring it from the batches", "file", name,
		"epochs", len(entries), "kept", kept)
	return checkpoint.NewLeaderEpochs(l.o.FS, name, entries), nil
}

// extendEpochs restores the epochs of a replica's oldest records. Those epochs are dropped as soon as the log start
// offset rises, but a crash resets that offset to its last checkpoint. Without them, two replicas could diverge there
// unnoticed.
func (l *Log) extendEpochs(epochs *checkpoint.LeaderEpochs, found *dirListing) (*checkpoint.LeaderEpochs, error) {
	first, ok := epochs.Earliest()
	if !l.o.Replicated || !ok || len(found.logs) == 0 || first.StartOffset <= max(l.o.StartOffset, found.logs[0]) {
		return epochs, nil
	}
	r := epochReader{fs: l.o.FS, dir: l.Dir(), end: -1}
	if h, err := r.first(found.logs[0]); err != nil || h.SizeBytes > 0 && h.Magic < 2 {
		return epochs, err // magic 0 and 1 have no epochs, so every startup would scan them again
	}
	if err := r.read(); err != nil {
		return nil, err
	}
	epochs.Prepend(r.entries)
	return epochs, nil
}

// hasEpochs reports whether recent batches have leader epochs. It tries two segments because the last may be empty.
func (l *Log) hasEpochs(found *dirListing) bool {
	r := epochReader{fs: l.o.FS, dir: l.Dir()}
	for _, base := range found.logs[max(len(found.logs)-2, 0):] {
		if h, err := r.first(base); err == nil && h.Magic == 2 && h.LeaderEpoch >= 0 {
			return true
		}
	}
	return false
}
