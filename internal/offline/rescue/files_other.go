//go:build !linux

package rescue

import "tidemark/vfs"

// copyInKernel copies nothing on this system.
func copyInKernel(_, _ vfs.File, pos, _ int64) int64 { return pos }
