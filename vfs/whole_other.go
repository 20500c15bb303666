//go:build !linux

package vfs

// openWhole syncs file by file, because these systems have no equivalent of syncfs.
func (o osFS) openWhole(dir string) (Whole, error) { return o.openTreeWhole(dir) }
