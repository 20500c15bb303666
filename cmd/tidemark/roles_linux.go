package main

import "golang.org/x/sys/unix"

// showName makes a name visible among the open files of this process, until hide is called.
func showName(name string) (hide func()) {
	fd, _ := unix.MemfdCreate(name, unix.MFD_CLOEXEC) // a broker must also run where this call is forbidden
	return func() { _ = unix.Close(fd) }
}
