package vfs

import (
	"errors"
	"io"
	"io/fs"
	"syscall"
)

// NoDescriptor reports whether err means that the process or the system has reached its limit of open files. Such an
// error does not mean that the disk has failed.
func NoDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// Patient wraps fsys so that calls are retried when file descriptors run out. The retry callback runs after each such
// failure, with the number of failures so far. It should free a descriptor or wait for one, or return false to give up.
// It must be safe for concurrent use.
func Patient(fsys FS, retry func(tries int) bool) FS { return &retryFS{FS: fsys, retry: retry} }

// retryFS retries the calls that need a descriptor, and passes the others through.
type retryFS struct {
	FS
	retry func(tries int) bool
}

func (p *retryFS) do(call func() error) error {
	for tries := 1; ; tries++ {
		if err := call(); !NoDescriptor(err) || !p.retry(tries) {
			return err
		}
	}
}

func (p *retryFS) Open(name string) (f File, err error) {
	err = p.do(func() error { f, err = p.FS.Open(name); return err })
	return f, err
}

func (p *retryFS) OpenFile(name string, flag int, perm fs.FileMode) (f File, err error) {
	err = p.do(func() error { f, err = p.FS.OpenFile(name, flag, perm); return err })
	return f, err
}

func (p *retryFS) ReadDir(name string) (list []fs.DirEntry, err error) {
	err = p.do(func() error { list, err = p.FS.ReadDir(name); return err })
	return list, err
}

func (p *retryFS) RemoveAll(name string) error {
	return p.do(func() error { return p.FS.RemoveAll(name) })
}

func (p *retryFS) SyncDir(name string) error {
	return p.do(func() error { return p.FS.SyncDir(name) })
}

func (p *retryFS) Lock(name string) (l io.Closer, err error) {
	err = p.do(func() error { l, err = p.FS.Lock(name); return err })
	return l, err
}

// Locked and the methods below forward the optional operations to the wrapped file system.
func (p *retryFS) Locked(name string) (l *LockedError, err error) {
	err = p.do(func() error { l, err = Locked(p.FS, name); return err })
	return l, err
}

func (p *retryFS) OpenWhole(dir string) (w Whole, err error) {
	err = p.do(func() error { w, err = OpenWhole(p.FS, dir); return err })
	if w == nil || err != nil {
		return nil, err
	}
	return &retryWhole{Whole: w, fs: p}, nil
}

type retryWhole struct {
	Whole
	fs *retryFS
}

func (w *retryWhole) Sync() error { return w.fs.do(w.Whole.Sync) }

func (p *retryFS) FreeBytes(dir string) (n int64, known bool, err error) { return FreeBytes(p.FS, dir) }

func (p *retryFS) TotalBytes(dir string) (n int64, known bool, err error) {
	return TotalBytes(p.FS, dir)
}

func (p *retryFS) readEnd(name string, to []byte) (end []byte, size int64, err error) {
	err = p.do(func() error { end, size, err = ReadEnd(p.FS, name, to); return err })
	return end, size, err
}

func (p *retryFS) readPart(name string, to []byte, pos int64) (n int, err error) {
	err = p.do(func() error { n, err = ReadPart(p.FS, name, to, pos); return err })
	return n, err
}

// eachEntry does not retry once it has yielded an entry.
func (p *retryFS) eachEntry(name string, fn func(fs.DirEntry) error) error {
	var failed error
	err := p.do(func() error {
		begun := false
		err := EachEntry(p.FS, name, func(e fs.DirEntry) error {
			begun = true
			return fn(e)
		})
		if begun {
			failed = err
			return nil
		}
		return err
	})
	return errors.Join(failed, err)
}
