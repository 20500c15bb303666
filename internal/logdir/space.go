package logdir

import (
	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/vfs"
)

// Logs returns the logs of a log directory, or none if it is offline.
func (s *Set) Logs(path string) map[checkpoint.TopicPartition]*commitlog.Log {
	for _, d := range s.all() {
		if d.path == path {
			return s.online(d)
		}
	}
	return nil
}

// Space returns the total and usable bytes of a log directory's disk, or -1 if they are unknown.
func (s *Set) Space(path string) (total, usable int64, err error) {
	total, known, err := vfs.TotalBytes(s.opts.FS, path)
	if err != nil {
		return -1, -1, err
	}
	usable, known2, err := vfs.FreeBytes(s.opts.FS, path)
	if err != nil || !known || !known2 {
		return -1, -1, err
	}
	return total, usable, nil
}
