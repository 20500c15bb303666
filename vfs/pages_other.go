//go:build !linux

package vfs

import "errors"

func startWriting(int, int64, int64) error    { return errors.ErrUnsupported }
func awaitWriting(int, int64, int64) error    { return errors.ErrUnsupported }
func dropPages(int, int64, int64) error       { return errors.ErrUnsupported }
func cachedPages(int, int64) func(int64) bool { return nil }
func holdInode(int) func()                    { return nil }
