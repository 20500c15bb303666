//go:build !linux

package vfs

func identify(string, uint64) (Identity, bool) { return Identity{}, false }
