//go:build !linux

package vfs

func spareAccessTime(int, int) {}
