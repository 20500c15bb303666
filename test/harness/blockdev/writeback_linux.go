package blockdev

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// WriteBack starts the writeback of a random third of the files, and commits the file system's journal. The kernel does
// the same, but only after about 30 seconds, and that setting belongs to the whole machine.
func (d *Disk) WriteBack(random *rand.Rand) error {
	err := filepath.WalkDir(d.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && random.IntN(3) == 0 {
			err = startWriteback(path, random)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	// The fsync of a new file commits the journal, and with it the sizes of the other files.
	f, err := os.CreateTemp(d.Dir, "commit")
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), os.Remove(f.Name()))
}

// startWriteback covers only a prefix of the file half of the time, because the kernel writes a limited number of pages
// before it turns to the next file.
func startWriteback(path string, random *rand.Rand) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return unix.SyncFileRange(int(f.Fd()), 0, random.Int64N(2*info.Size()+1), unix.SYNC_FILE_RANGE_WRITE)
}
