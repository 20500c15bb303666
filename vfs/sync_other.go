//go:build !linux

package vfs

import "testing"

// defaultSyncMode spares tests the flushes of the drive, because their files need not survive a power loss.
func defaultSyncMode() syncMode {
	if testing.Testing() {
		return syncPlain
	}
	return syncDurable
}
