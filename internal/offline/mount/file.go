package mount

import (
	"context"
	"io"
	"io/fs"
	"syscall"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// watchedFiles opens the files of a remote segment with the context of an [FS], and reports each failure to that FS.
type watchedFiles struct {
	segment.RemoteFiles
	mount *FS
}

func (w watchedFiles) Open(_ context.Context, suffix string) (segment.RemoteFile, error) {
	f, err := w.RemoteFiles.Open(w.mount.ctx, suffix)
	if suffix == layout.KeyIndex { // a search either returns the failure, or gets the same result without the index
		return f, err
	}
	if err != nil {
		return nil, w.mount.recordFailure(err)
	}
	return watchedFile{f, w.mount}, nil
}

type watchedFile struct {
	segment.RemoteFile
	mount *FS
}

func (w watchedFile) ReadAt(p []byte, pos int64) (int, error) {
	n, err := w.RemoteFile.ReadAt(p, pos)
	return n, w.mount.recordFailure(err)
}

func (w watchedFile) Prefetch(from, to int64) error {
	return w.mount.recordFailure(w.RemoteFile.Prefetch(from, to))
}

// openFile opens a file of a remote segment, truncated to the offsets that the log uses.
func openFile(ctx context.Context, r segment.Remote, suffix string) (*io.SectionReader, error) {
	f, err := r.Files.Open(ctx, suffix)
	if err != nil {
		return nil, err
	}
	if r.Clipped {
		return truncatedFile(ctx, r, suffix, f)
	}
	return io.NewSectionReader(f, 0, f.Size()), nil
}

func (r *remoteEntry) open() (vfs.File, error) {
	f, err := openFile(r.dir.mount.ctx, r.dir.remote(r.piece), r.suffix)
	if err != nil {
		return nil, err
	}
	return &file{f, remoteInfo{r, f.Size()}}, nil
}

// file is an open file of a remote segment.
type file struct {
	io.ReaderAt
	info remoteInfo
}

func (f *file) Stat() (fs.FileInfo, error)         { return f.info, nil }
func (f *file) Close() error                       { return nil }
func (f *file) Sync() error                        { return nil }
func (f *file) Fd() (uintptr, bool)                { return 0, false }
func (f *file) Truncate(int64) error               { return f.readOnlyError() }
func (f *file) WriteAt([]byte, int64) (int, error) { return 0, f.readOnlyError() }

func (f *file) readOnlyError() error {
	return &fs.PathError{Op: "write", Path: f.info.name, Err: syscall.EROFS}
}
