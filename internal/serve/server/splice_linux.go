package server

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tidemark/vfs"
)

const (
	// maxPipes limits the number of pipes. A slow client keeps one until its transfer ends. If the process may open few
	// files, the limit is lower: all pipes together take at most a sixteenth of the descriptors.
	maxPipes = 32
	// pipeBytes is the capacity of a pipe, which holds only references to file pages. It is the maximum for an
	// unprivileged process. sendfile(2) uses a 64 KiB pipe internally, and so wakes the client more often.
	pipeBytes = 1 << 20
	// briefWait is how long a thread polls a full socket directly if no other transfer is running. If the client keeps
	// reading, that is cheaper than parking the goroutine, which takes several system calls and often another thread. With
	// concurrent transfers, the thread is better used for those.
	briefWait = 200 * time.Microsecond
)

// transfers is the number of running transfers.
var transfers atomic.Int32

// pipe holds pages of a file on their way to a socket.
type pipe struct{ readEnd, writeEnd int }

var (
	idlePipes = make(chan *pipe, maxPipes)
	pipes     atomic.Int32 // number of open pipes, idle or in use
)

// pipesAllowed returns the limit for pipes, each of which takes two descriptors; see maxPipes.
var pipesAllowed = sync.OnceValue(func() int32 { return pipeLimit(vfs.Descriptors(), vfs.KernelAtLeast) })

// pipeLimit allows no pipe under gVisor before February 2024, which reports Linux 4.4. Its splice from a pipe to a
// socket repeats the first 64 KiB (gVisor issue 9932), and consumers that verify no checksum accept the wrong bytes.
func pipeLimit(descriptors int, kernelAtLeast func(major, minor int) bool) int32 {
	if !kernelAtLeast(4, 14) {
		return 0
	}
	return int32(min(descriptors/(2*16), maxPipes))
}

// takePipe returns an empty pipe, or nil if there are too many or the system rejects one of this size.
func takePipe() *pipe {
	select {
	case p := <-idlePipes:
		return p
	default:
	}
	if pipes.Add(1) > pipesAllowed() {
		pipes.Add(-1)
		return nil
	}
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		pipes.Add(-1)
		return nil
	}
	p := &pipe{readEnd: ends[0], writeEnd: ends[1]}
	if _, err := unix.FcntlInt(uintptr(p.writeEnd), unix.F_SETPIPE_SZ, pipeBytes); err != nil {
		p.close()
		return nil
	}
	return p
}

// giveBack keeps an empty pipe for the next transfer and closes any other.
func (p *pipe) giveBack(empty bool) {
	if !empty {
		p.close()
		return
	}
	idlePipes <- p
}

func (p *pipe) close() {
	_ = unix.Close(p.writeEnd) // pipes have nothing to flush
	_ = unix.Close(p.readEnd)
	pipes.Add(-1)
}

// transfer is a range of a file that goes through a pipe to a socket.
type transfer struct {
	pipe *pipe
	file int
	pos  int64 // file position of the next byte to put into the pipe
	left int   // bytes that are not in the pipe yet
	held int   // bytes in the pipe
	err  error
}

// splice sends n bytes of a file, starting at pos, through the pipe to a socket, and then gives the pipe back. It
// returns the bytes that were sent. The result 0 without an error means that the file does not support splice(2), and
// that the caller must copy the range instead.
func (p *pipe) splice(to syscall.RawConn, fd uintptr, pos, n int64) (int64, error) {
	transfers.Add(1)
	defer transfers.Add(-1)
	t := transfer{pipe: p, file: int(fd), pos: pos, left: int(n)}
	err := to.Write(t.run)
	p.giveBack(t.held == 0)
	sent := n - int64(t.left) - int64(t.held)
	switch {
	case t.err == nil:
	case sent == 0 && t.held == 0 && (errors.Is(t.err, unix.EINVAL) || errors.Is(t.err, errors.ErrUnsupported)):
		return 0, nil // unsupported, and nothing has left the file
	case errors.Is(t.err, errShortFile):
		err = t.err
	default:
		err = os.NewSyscallError("splice", t.err)
	}
	return sent, err
}

// run reports whether everything was sent or an error occurred. If neither, the goroutine must wait for the socket.
func (t *transfer) run(socket uintptr) bool {
	for t.left+t.held > 0 {
		switch err := t.step(int(socket)); {
		case err == nil, errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			if transfers.Load() > 1 || !pollWritable(socket) {
				return false
			}
		default:
			t.err = err
			return true
		}
	}
	return true
}

// pollWritable waits briefly and reports whether the socket is writable.
func pollWritable(socket uintptr) bool {
	ready := [1]unix.PollFd{{Fd: int32(socket), Events: unix.POLLOUT}}
	n, err := unix.Ppoll(ready[:], &unix.Timespec{Nsec: int64(briefWait)}, nil)
	return n > 0 && err == nil
}

// step fills an empty pipe, and then empties it as far as the socket accepts the bytes.
func (t *transfer) step(socket int) error {
	if t.held == 0 {
		n, err := unix.Splice(t.file, &t.pos, t.pipe.writeEnd, nil, t.left, unix.SPLICE_F_NONBLOCK)
		if err != nil {
			return err
		}
		if n == 0 {
			return errShortFile
		}
		t.left -= int(n)
		t.held = int(n)
	}
	flags := unix.SPLICE_F_NONBLOCK
	if t.left > 0 {
		flags |= unix.SPLICE_F_MORE
	}
	n, err := unix.Splice(t.pipe.readEnd, nil, socket, nil, t.held, flags)
	if err == nil {
		t.held -= int(n)
	}
	return err
}
