//go:build !linux

package filecache

import "errors"

func willNeed(uintptr, int64, int64) error { return errors.ErrUnsupported }

func dontNeed(uintptr, int64, int64) {}

// Residency is supported only on Linux.
func Residency(uintptr, int64, int64) ([]byte, error) { return nil, errors.ErrUnsupported }

func disableReadAhead(uintptr) {}
