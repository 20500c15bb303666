package server

import (
	"os"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

const canSendfile = true

// sendfile writes n bytes of a file, starting at pos, to a socket, within the socket's deadline. It returns the bytes
// written, or 0 and no error if the file cannot be sent this way. It does not use the file offset, so any number of
// sockets can send the same file. It uses splice(2) if a pipe is free, and sendfile(2) otherwise.
func sendfile(to syscall.RawConn, fd uintptr, pos, n int64) (int64, error) {
	if p := takePipe(); p != nil {
		return p.splice(to, fd, pos, n)
	}
	sent := int64(0)
	var failed error
	err := to.Write(func(socket uintptr) bool {
		for sent < n {
			offset := pos + sent
			k, err := unix.Sendfile(int(socket), int(fd), &offset, int(n-sent))
			switch {
			case k > 0:
				sent += int64(k)
			case err == nil:
				failed = errShortFile
				return true
			case err == unix.EAGAIN:
				return false // wait until the socket is writable
			case err == unix.EINTR:
			case sent == 0 && (err == unix.EINVAL || err == unix.ENOSYS || err == unix.EOPNOTSUPP):
				return true
			default:
				failed = os.NewSyscallError("sendfile", err)
				return true
			}
		}
		return true
	})
	if failed != nil {
		err = failed
	}
	return sent, err
}

var pageSize = int64(os.Getpagesize())

// noCachestat is set if the kernel lacks cachestat(2), which was added in Linux 6.5.
var noCachestat atomic.Bool

// resident reports whether a file range is in the page cache, so that reading it will not block on the disk. The result
// is a hint, because pages can be loaded or evicted at any time.
func resident(fd uintptr, pos, n int64) bool {
	if !noCachestat.Load() {
		var in unix.CachestatRange
		var out unix.Cachestat_t
		in.Off, in.Len = uint64(pos), uint64(n)
		err := unix.Cachestat(uint(fd), &in, &out, 0)
		if err == nil {
			return out.Cache >= uint64((pos+n-1)/pageSize-pos/pageSize+1)
		}
		noCachestat.Store(err == unix.ENOSYS)
	}
	return probe(fd, pos) && probe(fd, pos+n-1)
}

// readCached fills b and returns true if the whole range is in the page cache.
func readCached(fd uintptr, b []byte, pos int64) bool {
	n, err := unix.Preadv2(int(fd), [][]byte{b}, pos, unix.RWF_NOWAIT)
	if err != nil && err != unix.EAGAIN && resident(fd, pos, int64(len(b))) { // not every file system has RWF_NOWAIT
		n, err = unix.Pread(int(fd), b, pos)
	}
	return err == nil && n == len(b)
}

// probe reports whether the page at a position is in memory.
func probe(fd uintptr, pos int64) bool {
	var b [1]byte
	_, err := unix.Preadv2(int(fd), [][]byte{b[:]}, pos, unix.RWF_NOWAIT)
	return err != unix.EAGAIN
}
