package broker

import (
	"time"

	"golang.org/x/sys/unix"

	"tidemark/vfs"
)

// uptime returns the time since the machine has booted, or 0 if that is unknown.
func uptime(fsys vfs.FS) time.Duration {
	if _, err := fsys.Stat("/System"); err != nil { // a simulated machine
		return 0
	}
	booted, err := unix.SysctlTimeval("kern.boottime")
	if err != nil {
		return 0
	}
	return time.Since(time.Unix(booted.Unix()))
}
