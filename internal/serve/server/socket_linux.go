package server

import (
	"errors"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// The limit on unsent data does not cover data that has been sent but not acknowledged. A client that becomes
// unreachable during a transfer can therefore hold a whole send buffer until TCP gives up.

const (
	// A read of at least largeRead bytes means that the connection is streaming.
	largeRead = 32 << 10
	// wakeAt is how many bytes must arrive before the kernel wakes the reader of a streaming connection. Near the end of a
	// frame, the threshold drops to the remaining bytes.
	wakeAt = 128 << 10
	// maxSocketUnsent is how many bytes may wait in a socket, in addition to those that are in flight.
	maxSocketUnsent = 128 << 10
)

// limitUnsent sets TCP_NOTSENT_LOWAT. Without it, a client that stops reading would hold a whole autotuned send buffer
// of several MiB, and a slow client's progress would show in steps too large for progressTracker.
func limitUnsent(raw syscall.RawConn) {
	_ = raw.Control(func(fd uintptr) { // the connection also works without the option
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxSocketUnsent)
	})
}

// socket reads from a TCP connection. If the connection streams large frames, the kernel wakes the reader only for
// large pieces. Otherwise it would wake a thread for each packet, even while the reader is busy.
type socket struct {
	raw   syscall.RawConn
	lowat int // the current SO_RCVLOWAT; 0 if it was never set
	// The argument and the results of the current read.
	into []byte
	n    int
	err  error

	step func(fd uintptr) bool // the method read, bound once to save an allocation per call

	blocked bool // a read found no bytes
}

// newSocket returns nil for a connection that is not a TCP socket.
func newSocket(raw syscall.RawConn) *socket {
	if raw == nil {
		return nil
	}
	s := &socket{raw: raw}
	s.step = s.read
	return s
}

// Read implements io.Reader.
func (s *socket) Read(p []byte) (int, error) {
	s.into, s.n, s.err = p, 0, nil
	err := s.raw.Read(s.step)
	if isTimeout(err) && s.lowat > 1 && s.raw.Control(func(fd uintptr) { s.read(fd) }) == nil && s.n > 0 {
		err = nil // the client is slow but not silent: its bytes were too few to wake the reader
	}
	s.into = nil
	switch {
	case err != nil:
		return 0, err
	case s.err != nil:
		return 0, os.NewSyscallError("read", s.err)
	case s.n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return s.n, nil
}

// readAvailable is Read for a caller whose buffer may be larger than what the client will send. It reads less than
// largeRead bytes, so that a single byte wakes the reader.
func (s *socket) readAvailable(p []byte) (int, error) { return s.Read(p[:min(len(p), largeRead-1)]) }

// takeBlocked reports whether a read had to wait for the client since the last call.
func (s *socket) takeBlocked() bool {
	blocked := s.blocked
	s.blocked = false
	return blocked
}

// ended reports whether either side has closed the connection. It may be called on any goroutine. The client's FIN
// arrives only after its data, so it stays unnoticed while the receive buffer is full.
func (s *socket) ended() bool {
	ready := 0
	err := s.raw.Control(func(fd uintptr) {
		ready, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0) // -1 after an error
	})
	return err != nil || ready > 0
}

// read attempts a non-blocking read. It returns false if the goroutine must wait for the socket to become readable.
func (s *socket) read(fd uintptr) bool {
	enough := 1
	if len(s.into) >= largeRead {
		s.setWakeThreshold(fd, wakeAt)
		enough = min(len(s.into), wakeAt)
	}
	for {
		n, err := syscall.Read(int(fd), s.into)
		switch {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			s.setWakeThreshold(fd, enough)
			s.blocked = true
			return false
		default:
			s.n, s.err = max(n, 0), err
			return true
		}
	}
}

// setWakeThreshold sets SO_RCVLOWAT, so that the kernel wakes the reader only after n bytes have arrived.
// If that fails, the reader just wakes more often.
func (s *socket) setWakeThreshold(fd uintptr, n int) {
	unchanged := s.lowat == n || s.lowat == 0 && n == 1 // the kernel's default is 1
	if unchanged {
		return
	}
	if unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, n) == nil {
		s.lowat = n
	}
}
