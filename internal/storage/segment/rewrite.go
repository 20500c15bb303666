package segment

import (
	"errors"
	"io/fs"

	"tidemark/record"
	"tidemark/vfs"
)

// RecoverUnsynced is a strict [Segment.Recover] that also rewrites the batches from an offset on, so that the next
// flush makes them durable even if an earlier one has failed; see [vfs.Rewriter].
func (s Recovering) RecoverUnsynced(offset, limit int64, fn BatchFunc) (r RecoveryResult, err error) {
	file := s.files().log
	log, err := file.Acquire()
	if err != nil {
		return r, err
	}
	defer file.Release()
	before, err := log.Stat()
	if err != nil {
		return r, err
	}
	w := batchRewriter{offset: offset}
	if w.file, err = vfs.NewRewriter(log); err != nil {
		return r, err
	}
	if r, err = s.recoverWith(true, limit, &w, fn); err != nil || w.to == 0 {
		return r, err
	}
	defer s.current.update(func(f *fileSet) { f.modifiedNs = 0 })
	// Retention and key indexes use the modification time. In the last segment, a time that was set would make the
	// next startup suspect a restored copy.
	if err := w.flush(); err != nil || limit == 0 {
		return r, err
	}
	if err := s.env.Files.FS().Chtimes(file.Name(), before.ModTime()); !errors.Is(err, fs.ErrPermission) {
		return r, err
	}
	return r, nil // only the owner of a file may set its times
}

// batchRewriter rewrites batches soon after they were verified, before the kernel may evict their pages.
type batchRewriter struct {
	file     *vfs.Rewriter
	offset   int64 // the batches below it are durable
	from, to int64 // the bytes that wait for flush
}

// add does nothing if w is nil.
func (w *batchRewriter) add(h record.Header, pos int64) (err error) {
	if w == nil || h.LastOffset < w.offset {
		return nil
	}
	if pos != w.to || w.to-w.from >= chunkBytes {
		err = w.flush()
		w.from = pos
	}
	w.to = pos + int64(h.SizeBytes)
	return err
}

func (w *batchRewriter) flush() error { return w.file.Rewrite(w.from, w.to) }
