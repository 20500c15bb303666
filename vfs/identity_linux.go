package vfs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// identify returns the identity of a file that should have the given inode number. It includes the birth time, because
// inode numbers are reused at once.
func identify(name string, inode uint64) (Identity, bool) {
	const needed = unix.STATX_INO | unix.STATX_BTIME | unix.STATX_CTIME
	var s unix.Statx_t
	var fs unix.Statfs_t
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || len(boot) == 0 || unix.Statx(unix.AT_FDCWD, name, 0, needed|unix.STATX_MNT_ID_UNIQUE, &s) != nil ||
		s.Mask&needed != needed || s.Ino != inode || unix.Statfs(name, &fs) != nil {
		return Identity{}, false
	}
	mount := mountOf("/sys", &fs, &s)
	return Identity{Mount: strings.TrimSpace(string(boot)) + " " + mount,
		File:    fmt.Sprintf("%d %d.%09d", s.Ino, s.Btime.Sec, s.Btime.Nsec),
		Changed: s.Ctime.Sec*1e9 + int64(s.Ctime.Nsec)}, mount != ""
}

// mountOf returns a value that never repeats within a boot, or "". Ordinary mount ids and device numbers are reused.
//
// ext4 and XFS create a directory in sysfs when a device is first mounted, whose inode number is not reused since Linux
// 5.5. That outlasts the bind mounts of a container, which the unique mount id of Linux 6.8 does not. ZFS is left out
// because it can roll back while it is mounted.
func mountOf(sysfs string, fs *unix.Statfs_t, s *unix.Statx_t) string {
	device := fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor)
	switch fs.Type {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC:
		target, err := os.Readlink(filepath.Join(sysfs, "dev/block", device))
		if err != nil || !KernelAtLeast(5, 5) {
			break
		}
		for _, driver := range []string{"ext4", "xfs"} {
			var entry unix.Stat_t
			if unix.Stat(filepath.Join(sysfs, "fs", driver, filepath.Base(target)), &entry) == nil {
				return fmt.Sprintf("%s %s %d", device, driver, entry.Ino)
			}
		}
	case unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
	default:
		return ""
	}
	if s.Mask&unix.STATX_MNT_ID_UNIQUE == 0 {
		return ""
	}
	return fmt.Sprintf("%s mount %d", device, s.Mnt_id)
}
