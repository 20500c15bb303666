//go:build !linux

package rawlog

import "tidemark/vfs"

// DataEnd returns size. Only Linux is asked for the hole at the end of a file, because APFS has reported holes where
// there is data.
func DataEnd(_ vfs.File, size int64) int64 { return size }

// DisableReadAhead has an effect only on Linux.
func DisableReadAhead(vfs.File) {}
