package blockdev

import (
	"context"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// FileSystem is a file system type, as mount(8) names it.
type FileSystem string

// The supported file systems.
const (
	Ext4 FileSystem = "ext4"
	XFS  FileSystem = "xfs"
)

var mkfsOptions = map[FileSystem][]string{
	// A lazy initialization of the inode tables would write in the background after each mount.
	Ext4: {"-q", "-b4096", "-N20000", "-Enodiscard,lazy_itable_init=0,lazy_journal_init=1"},
	XFS:  {"-q", "-K"},
}

// Disk is a disk with a file system.
type Disk struct {
	Dir string // the mount point

	fileSystem FileSystem
	file       *imageFile
	path       string // of the file
	mounted    bool
}

// New formats and mounts a disk, which is released when the test ends.
func New(t testing.TB, fileSystem FileSystem) *Disk {
	t.Helper()
	return newDisk(t, fileSystem, fuse.MountOptions{})
}

func newDisk(t testing.TB, fileSystem FileSystem, options fuse.MountOptions, mkfsArgs ...string) *Disk {
	t.Helper()
	RequireIsolation(t)
	d := &Disk{Dir: t.TempDir(), fileSystem: fileSystem, file: &imageFile{contents: image{}}}
	d.path = serve(t, d.file, options)
	t.Cleanup(func() { d.unmount(t) })
	run(t, "mkfs."+string(fileSystem), slices.Concat(mkfsOptions[fileSystem], mkfsArgs, []string{d.path})...)
	d.mount(t)
	return d
}

// serve makes the file available until the test ends, and returns its path.
func serve(t testing.TB, file *imageFile, options fuse.MountOptions) string {
	t.Helper()
	const name = "image"
	dir, root := t.TempDir(), &fs.Inode{}
	options.DirectMountStrict, options.DisableXAttrs, options.MaxWrite = true, true, 1<<20
	options.DisableSplice = true // the largest reads do not fit into a pipe
	_, err := fs.Mount(dir, root, &fs.Options{
		MountOptions: options,
		AttrTimeout:  new(time.Hour),
		EntryTimeout: new(time.Hour),
		OnAdd: func(ctx context.Context) {
			root.AddChild(name, root.NewPersistentInode(ctx, file, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		t.Fatalf("this test needs root and /dev/fuse: %v", err)
	}

	// If this process is killed, its exit can wait forever for I/O that only the process itself could serve. So another
	// process unmounts the file, when its input ends or its parent dies. A forced unmount fails all pending requests.
	unmount := exec.Command("sh", "-c", `trap : TERM; read -r line; trap "" TERM; umount -c --force --lazy "$0"`, dir)
	unmount.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
	input, err := unmount.StdinPipe()
	must.Succeed(t, err)
	must.Succeed(t, unmount.Start())
	t.Cleanup(func() { must.Succeed(t, input.Close(), unmount.Wait()) })
	return filepath.Join(dir, name)
}

func run(t testing.TB, program string, args ...string) (output string) {
	t.Helper()
	r := proc.Run(t, "", program, args...)
	if r.Exit != 0 {
		t.Fatalf("%s %q: exit status %d: %s", program, args, r.Exit, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout)
}

func (d *Disk) mount(t testing.TB) {
	t.Helper()
	run(t, "mount", "--no-mtab", "-t", string(d.fileSystem), "-o", "loop", d.path, d.Dir)
	d.mounted = true
}

func (d *Disk) unmount(t testing.TB) {
	t.Helper()
	if !d.mounted {
		return
	}
	// Between fork and exec, a child process of a parallel test can keep the file system busy.
	eventually.NoError(t, func() error { return syscall.Unmount(d.Dir, 0) })
	d.mounted = false
	eventually.True(t, "the release of the loop device", func() bool { return d.file.opened.Load() == 0 })
}

// Remount unmounts the file system cleanly and mounts it again, which empties its page cache.
func (d *Disk) Remount(t testing.TB) {
	t.Helper()
	d.unmount(t)
	d.mount(t)
}

// StartRecording starts a recording. The writes that the disk has completed so far count as flushed.
func (d *Disk) StartRecording() {
	d.file.mu.Lock()
	defer d.file.mu.Unlock()
	d.file.recording = &Recording{initial: maps.Clone(d.file.contents)}
}

// StopRecording ends the recording and returns it.
func (d *Disk) StopRecording() *Recording {
	d.file.mu.Lock()
	defer d.file.mu.Unlock()
	r := d.file.recording
	d.file.recording = nil
	return r
}

// CutPower mounts what a power loss just before the given time would have left. It calls survives for each write that
// was still in the disk's volatile cache. No process may be using the file system.
func (d *Disk) CutPower(t testing.TB, r *Recording, at time.Time, survives func() bool) {
	t.Helper()
	d.unmount(t)
	d.file.mu.Lock()
	d.file.contents = r.imageAt(at, survives)
	d.file.mu.Unlock()
	d.mount(t)
}

// FailWrites makes the writes that contain the text fail with EIO. An empty text ends the fault.
func (d *Disk) FailWrites(text string) {
	d.file.mu.Lock()
	defer d.file.mu.Unlock()
	d.file.failing = []byte(text)
}

// FailedWrites returns the number of writes that have failed.
func (d *Disk) FailedWrites() int64 { return d.file.failedWrites.Load() }
