package vfs

import (
	"fmt"
	"syscall"
)

// Identity distinguishes a file or directory from its copies, and from itself after a reboot or a remount. While Mount
// is unchanged, the file system has kept its page cache.
type Identity struct {
	Mount string // the kernel's boot, and the mount of the file system during that boot
	File  string // unique within Mount
	// Changed is the time of the last change in Unix nanoseconds. Unlike the modification time, it cannot be set.
	Changed int64
}

// Identify returns the identity of a file, following links. known is false after an error, and wherever an identity
// could repeat: on macOS, on network file systems, and in an FS whose Stat comes from neither the OS nor a [Mem].
func Identify(fsys FS, name string) (id Identity, known bool) {
	info, err := fsys.Stat(name)
	if err != nil {
		return id, false
	}
	if i, inMemory := info.(memInfo); inMemory {
		return Identity{fmt.Sprint(i.id.boot), fmt.Sprint(i.id.inode), i.ctime.UnixNano()}, true
	}
	if stat, onDisk := info.Sys().(*syscall.Stat_t); onDisk {
		return identify(name, stat.Ino)
	}
	return id, false
}
