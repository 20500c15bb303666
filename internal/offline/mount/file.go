package mount

import (
	"context"
	"io"
	"io/fs"
	"syscall"

	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// watchedFiles binds the files of a segment to the context of the mount, and tells it of each failure.
type watchedFiles struct {
	segment.RemoteFiles
	mount *FS
}

func (w watchedFiles) Open(_ context.Context, suffix string) (segment.RemoteFile, error) {
	f, err := w.RemoteFiles.Open(w.mount.ctx, suffix)
	if err != nil {
		return nil, w.mount.note(err)
	}
	return watchedFile{f, w.mount}, nil
}

type watchedFile struct {
	segment.RemoteFile
	mount *FS
}

func (w watchedFile) ReadAt(p []byte, pos int64) (int, error) {
	n, err := w.RemoteFile.ReadAt(p, pos)
	return n, w.mount.note(err)
}

func (w watchedFile) Prefetch(from, to int64) error {
	return w.mount.note(w.RemoteFile.Prefetch(from, to))
}

func (r *remoteName) open() (vfs.File, error) {
	ctx, remote := r.folder.mount.ctx, r.folder.remote(r.piece)
	f, err := remote.Files.Open(ctx, r.suffix)
	if err != nil {
		return nil, err
	}
	size := f.Size()
	if remote.Cut {
		if size, err = sizeAtCut(ctx, remote, r.suffix, f); err != nil {
			return nil, err
		}
	}
	return &file{io.NewSectionReader(f, 0, size), remoteInfo{r, size}}, nil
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
func (f *file) Truncate(int64) error               { return f.refuse() }
func (f *file) WriteAt([]byte, int64) (int, error) { return 0, f.refuse() }

func (f *file) refuse() error {
	return &fs.PathError{Op: "write", Path: f.info.name, Err: syscall.EROFS}
}
