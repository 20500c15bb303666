package server

import (
	"bytes"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tidemark/internal/base/network"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// After large frames have raised SO_RCVLOWAT, a small frame must still wake the reader, wherever the sender pauses.
func TestLargeAndSmallFrames(t *testing.T) {
	s := start(t, echo, nil)
	c := s.dial(t)
	large := make([]byte, 3*wakeAt+11)
	_, _ = rand.NewChaCha8([32]byte{2}).Read(large)
	small := []byte("small")
	const pause = 300 * time.Microsecond
	for i, cuts := range [][]int{
		{0}, {1}, {4, 9}, {largeRead}, {wakeAt - 1, wakeAt + 1}, {len(large) - 1}, {len(large) / 3, len(large) / 2},
	} {
		for _, body := range [][]byte{large, small, small, large, large[:largeRead], small} {
			text := request(int32(i), body...)
			sent := 0
			for _, at := range append(cuts, len(text)) {
				if at = min(at, len(text)); at > sent {
					c.send(text[sent:at])
					sent = at
					time.Sleep(pause)
				}
			}
			if id, got := c.receive(); id != int32(i) || !bytes.Equal(got, body) {
				t.Fatalf("cuts %v: response %d of %d bytes, want %d", cuts, id, len(got), len(body))
			}
		}
	}
}

// Bytes that are too few to wake the reader still show that the client has not stalled.
func TestFewBytesAreReadAtTheDeadline(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	sender := (&harness{addr: l.Addr().String(), network: network.System}).dial(t)
	nc, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	s, into := newSocket(rawConn(nc)), make([]byte, largeRead)
	sender.send([]byte("few"))
	if _, err := s.Read(into); err != nil { // raises the threshold
		t.Fatal(err)
	}
	sender.send([]byte("more"))
	_ = nc.SetReadDeadline(time.Unix(1, 0))
	eventually.True(t, "a read after its deadline returns the bytes that have arrived", func() bool {
		n, err := s.Read(into)
		return n > 0 && err == nil
	})
}

func TestStalledClientHoldsLittleKernelMemory(t *testing.T) {
	l := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	(&harness{addr: l.Addr().String(), network: network.System}).dial(t)
	nc := must.Value(l.Accept())
	defer nc.Close()
	new(Server).setBuffers(nc)
	must.Succeed(t, rawConn(nc).Control(func(fd uintptr) {
		for err := error(nil); err == nil; {
			_, err = unix.Write(int(fd), make([]byte, 1<<20))
		}
		if unsent, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD); err != nil || unsent > 2*maxSocketUnsent {
			t.Errorf("the socket holds %d unsent bytes: %v", unsent, err)
		}
	}))
}
