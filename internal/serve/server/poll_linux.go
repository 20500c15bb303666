package server

import (
	"encoding/binary"
	"os"

	"golang.org/x/sys/unix"
)

// pollWaiter blocks a goroutine until the runtime next polls its sockets. It signals an eventfd and waits for the
// poller to report that. The poller is edge-triggered, so the counter never needs to be read.
type pollWaiter struct{ event *os.File }

// wait returns at once after any error, which only costs fairness.
func (w *pollWaiter) wait() {
	if w.event == nil {
		fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
		if err != nil {
			return
		}
		w.event = os.NewFile(uintptr(fd), "eventfd")
	}
	raw, err := w.event.SyscallConn()
	if err != nil {
		return
	}
	signaled := false
	_ = raw.Read(func(fd uintptr) (done bool) {
		if signaled {
			return true
		}
		signaled = true
		_, err := unix.Write(int(fd), binary.NativeEndian.AppendUint64(nil, 1))
		return err != nil
	})
}

func (w *pollWaiter) close() {
	if w.event != nil {
		_ = w.event.Close()
		w.event = nil
	}
}
