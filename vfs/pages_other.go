//go:build !linux

package vfs

import "errors"

func startWriting(int, int64, int64) error { return errors.ErrUnsupported }
func awaitWriting(int, int64, int64) error { return errors.ErrUnsupported }
func dropPages(int, int64, int64) error    { return errors.ErrUnsupported }
