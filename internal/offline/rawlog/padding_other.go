//go:build !linux

package rawlog

import "tidemark/vfs"

// DisableReadAhead has an effect only on Linux.
func DisableReadAhead(vfs.File) {}
