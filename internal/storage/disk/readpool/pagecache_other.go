//go:build !linux

package readpool

const seesPageCache = false

// Resident returns false, because this system does not show which pages are in memory.
func Resident(uintptr, int64, int64) bool { return false }
