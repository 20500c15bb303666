//go:build !linux

package main

// showName does nothing, because only Linux lets kafka-server-stop see the open files of a process.
func showName(string) (hide func()) { return func() {} }
