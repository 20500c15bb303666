package vfs

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestMountIdentity(t *testing.T) {
	sysfs, ext4 := t.TempDir(), &unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC}
	mount := func(id uint64) *unix.Statx_t { return &unix.Statx_t{Mask: unix.STATX_MNT_ID_UNIQUE, Mnt_id: id} }
	if mountOf(sysfs, ext4, &unix.Statx_t{Mask: unix.STATX_MNT_ID, Mnt_id: 1}) != "" {
		t.Error("a reusable mount id is trusted")
	}
	if mountOf(sysfs, &unix.Statfs_t{Type: unix.NFS_SUPER_MAGIC}, mount(1)) != "" {
		t.Error("a network file system is trusted")
	}
	if mountOf(sysfs, ext4, mount(1)) == mountOf(sysfs, ext4, mount(2)) {
		t.Error("a remount goes unnoticed without sysfs")
	}
	entry := sysfs + "/fs/ext4/sda"
	if err := errors.Join(os.MkdirAll(entry, 0o700), os.MkdirAll(sysfs+"/dev/block", 0o700),
		os.Symlink("../sda", sysfs+"/dev/block/0:0")); err != nil {
		t.Fatal(err)
	}
	before := mountOf(sysfs, ext4, mount(1))
	if same := mountOf(sysfs, ext4, mount(2)) == before; same != KernelAtLeast(5, 5) {
		t.Errorf("a container's new bind mount has the same identity: %v", same)
	}
	if err := errors.Join(os.Rename(entry, entry+".old"), os.Mkdir(entry, 0o700)); err != nil {
		t.Fatal(err)
	}
	if mountOf(sysfs, ext4, mount(3)) == before {
		t.Error("a remount goes unnoticed")
	}
}
