//go:build !linux

package server

import (
	"errors"
	"syscall"
)

// Without sendfile, file ranges are copied. Without a way to see which pages are in memory, every read counts as one
// that may wait for a disk.
const canSendfile = false

func sendfile(syscall.RawConn, uintptr, int64, int64) (int64, error) { return 0, errors.ErrUnsupported }

func readCached(uintptr, []byte, int64) bool { return false }
