//go:build !linux

package filecache

import "errors"

func willNeed(uintptr, int64, int64) error { return errors.ErrUnsupported }
