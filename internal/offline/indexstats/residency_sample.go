package indexstats

import (
	"iter"

	"tidemark/vfs"
)

// SampleResidency estimates what fraction of the first limit bytes of a file is in the page cache, at a cost that does
// not depend on its size. It returns -1 if the file is empty or the kernel does not report it.
func SampleResidency(fsys vfs.FS, name string, limit int64) float64 {
	f, err := fsys.Open(name)
	if err != nil {
		return -1
	}
	defer f.Close()
	info, err := f.Stat()
	fd, ok := f.Fd()
	if err != nil || !ok || whyResidencyUnknown(name, info) != "" {
		return -1
	}
	return sampleResident(fd, min(info.Size(), limit))
}

const sampledSegments = 16

// SampleIndexes measures the offset and time indexes of a few evenly spaced segments, and skips unreadable files. The
// base offsets are ascending, and end with that of the active segment.
func SampleIndexes(fsys vfs.FS, dir string, bases []int64) (sum KindResidency) {
	for file := range sampledIndexes(fsys, dir, bases) {
		sum.add(file)
	}
	return sum
}

func sampledIndexes(fsys vfs.FS, dir string, bases []int64) iter.Seq[FileResidency] {
	return func(yield func(FileResidency) bool) {
		n := min(len(bases), sampledSegments)
		for i := range n {
			at := (2*i + 1) * len(bases) / (2 * n)
			for suffix := range entrySizes {
				file, err := fileResidency(fsys, path(dir, bases[at], suffix), at == len(bases)-1)
				if err == nil && !yield(file) {
					return
				}
			}
		}
	}
}
