//go:build !linux

package main

func unmapStartPages() {}
