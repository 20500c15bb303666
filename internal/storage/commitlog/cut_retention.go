package commitlog

import (
	"errors"
	"io/fs"
	"maps"
	"time"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
)

// A cut-* file holds records, so it must not outlast the retention of its log. But it can be their only copy, so it
// stays for as long as retention would have kept them. It is deleted in two cases:
//
//   - The log start offset has moved past its offsets. A start offset that was there at startup is not enough, because
//     a wrong checkpoint entry may have caused the cut.
//   - It is older than retention.ms, and retention has reached its segment. That covers offsets above the log end,
//     which the log start offset may never reach.

// cutRetention tracks the cut-* files of a log. Log.renameMu guards it.
type cutRetention struct {
	// startAtOpen is the lower of the log start offset and the first base offset. Only Open writes it.
	startAtOpen int64
	// files were listed in a generation of the log. Whatever adds a file to an open log begins a new one.
	files      map[string]*cutContent // nil values have not been read yet
	generation uint64
}

// cutContent describes the intact batches of a cut-* file.
type cutContent struct {
	next     int64 // the offset after them, or else the base offset of their segment
	newestMs int64 // their largest timestamp, or the modification time of the file if that is later
	badTail  bool  // bytes with unknown offsets follow them
}

// deleteExpiredCuts only logs an error, because the log does not depend on these files. The caller holds no lock.
func (l *Log) deleteExpiredCuts(now time.Time) {
	if l.o.Kind == recovery.MetadataLog || l.StartOffset() == 0 {
		return
	}
	cuts, err := l.listCuts()
	for name := range cuts.files {
		err = errors.Join(err, l.deleteCutIfExpired(cuts.files, name, now))
	}
	l.renameMu.Lock()
	l.cuts.files = cuts.files
	l.cuts.generation = cuts.generation
	l.renameMu.Unlock()
	if err != nil && !l.closed() {
		l.o.Logger.Warn("cannot apply retention to the cut-* files; the next check tries again", "error", err)
	}
}

// listCuts returns a copy of the state, so that the caller can read the files without the lock.
func (l *Log) listCuts() (cutRetention, error) {
	l.renameMu.Lock() // a truncation begins its generation before it renames the files
	defer l.renameMu.Unlock()
	cuts := cutRetention{files: maps.Clone(l.cuts.files), generation: l.Generation()}
	if cuts.files != nil && l.cuts.generation == cuts.generation {
		return cuts, nil
	}
	found, err := l.files().List()
	if err != nil {
		return cutRetention{}, err
	}
	cuts.files = map[string]*cutContent{}
	for _, name := range found.Others {
		if _, _, isCut := layout.ParseCutName(name); isCut {
			cuts.files[name] = nil
		}
	}
	return cuts, nil
}

func (l *Log) deleteCutIfExpired(files map[string]*cutContent, name string, now time.Time) (err error) {
	base, _, _ := layout.ParseCutName(name)
	start := l.StartOffset()
	if start <= base && start < l.EndOffset() || l.writable() != nil {
		return nil
	}
	if files[name] == nil {
		files[name], err = l.readCut(name, base)
	}
	if err == nil {
		if !l.cutHasExpired(files[name], now) {
			return nil
		}
		err = l.o.FS.Remove(l.path(name))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // an operator may have removed it
		return err
	}
	delete(files, name)
	if err == nil {
		l.o.Logger.Info("deleted a cut-* file whose records have expired", "file", name)
	}
	return nil
}

func (l *Log) cutHasExpired(cut *cutContent, now time.Time) bool {
	cfg := l.config()
	if cfg.CleanupPolicy.Delete() && cfg.RetentionMs >= 0 && cut.newestMs < l.ExpiryTime(now).UnixMilli()-cfg.RetentionMs {
		return true
	}
	end := cut.next
	if first := l.FirstBaseOffset(); cut.badTail && end < first { // the bad bytes reach at most to the next segment
		end = first
	} else if cut.badTail {
		end = max(end, l.SegmentEnd(end))
	}
	start := l.StartOffset()
	return start > l.cuts.startAtOpen && start >= end
}

func (l *Log) readCut(name string, base int64) (*cutContent, error) {
	f, err := l.o.FS.Open(l.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	cut := &cutContent{next: base, newestMs: info.ModTime().UnixMilli()}
	var batches batchlog.Reader
	batches.Reset(segment.FillUnreadable(f), 0, info.Size(),
		batchlog.Options{Base: base, Limit: batchlog.NoLimit, Checksums: true})
	for more := true; more; more = batches.SkipCorruption() {
		for batches.Next() {
			h := batches.Header()
			cut.next = h.NextOffset()
			cut.newestMs = max(cut.newestMs, h.MaxTimestamp)
		}
	}
	cut.badTail = batches.Err() != nil
	if err := batchlog.IgnoreCorruption(batches.Err()); err != nil {
		return nil, err
	}
	return cut, nil
}
