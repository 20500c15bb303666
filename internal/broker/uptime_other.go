//go:build !darwin

package broker

import (
	"strings"
	"time"

	"tidemark/vfs"
)

// uptime returns the time since the machine has booted, or 0 if that is unknown.
func uptime(fsys vfs.FS) time.Duration {
	file, err := fsys.Open("/proc/uptime")
	if err != nil {
		return 0
	}
	defer file.Close()
	var text [64]byte
	n, _ := file.ReadAt(text[:], 0) // the file reports no size, and is shorter than the buffer
	seconds, _, _ := strings.Cut(string(text[:n]), " ")
	d, _ := time.ParseDuration(seconds + "s")
	return d
}
