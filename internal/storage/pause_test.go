package storage_test

import (
	"bytes"
	"io/fs"
	"regexp"
	"runtime"
	"sync/atomic"

	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// A pause holds up a job at one of its steps, while a change runs on another goroutine. If the change has to wait for
// the job, the job continues one step at a time.
type pause struct {
	at     int64
	change func()

	steps   atomic.Int64
	where   string
	waiting atomic.Bool // the job is paused, so any step belongs to the change
	done    chan struct{}
}

func (p *pause) step(op faultfs.Op, name string) {
	if p == nil || p.waiting.Load() {
		return
	}
	n := p.steps.Add(1)
	if n < p.at {
		return
	}
	p.waiting.Store(true)
	defer p.waiting.Store(false)
	if n == p.at {
		p.where = string(op) + " " + name
		go p.runChange()
		runtime.Gosched()
	}
	for p.changeCanProceed() {
		runtime.Gosched()
	}
}

func (p *pause) runChange() {
	defer close(p.done)
	p.change()
}

var blocked = regexp.MustCompile(`^goroutine \d+ \[(sync\.|chan |select)`)

// changeCanProceed is false if the change has ended, is blocked or is the caller. It reads the stack traces, because
// testing/synctest cannot tell that a goroutine waits for a sync.Mutex.
func (p *pause) changeCanProceed() bool {
	select {
	case <-p.done:
		return false
	default:
	}
	dump := make([]byte, 32<<10)
	n := runtime.Stack(dump, true)
	for ; n == len(dump); n = runtime.Stack(dump, true) {
		dump = make([]byte, 2*n)
	}
	for i, stack := range bytes.Split(dump[:n], []byte("\n\n")) {
		if bytes.Contains(stack, []byte(".runChange(")) {
			return i > 0 && !blocked.Match(stack)
		}
	}
	return true
}

// withSteps calls step before each file system call, and again after each read, whose result may then be out of date.
func withSteps(fsys vfs.FS, step func(faultfs.Op, string)) vfs.FS {
	return faultfs.Wrap(steppingFS{fsys, step}, faultfs.Func(func(op faultfs.Op, name string) error {
		step(op, name)
		return nil
	}))
}

type steppingFS struct {
	vfs.FS
	step func(faultfs.Op, string)
}

func (s steppingFS) Stat(name string) (fs.FileInfo, error) {
	defer s.step("after stat", name)
	return s.FS.Stat(name)
}

func (s steppingFS) Open(name string) (vfs.File, error) { return s.OpenFile(name, 0, 0) }

func (s steppingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	return steppingFile{f, name, s.step}, err
}

type steppingFile struct {
	vfs.File
	name string
	step func(faultfs.Op, string)
}

func (f steppingFile) ReadAt(p []byte, pos int64) (int, error) {
	defer f.step("after read", f.name)
	return f.File.ReadAt(p, pos)
}
