package slowlink

import (
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tidemark/test/harness/blockdev"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// A server that listens on Near is reached directly at that address, and over the link at Far. Both addresses exist
// only in the test's network namespace.
const (
	Near = "192.0.2.1"
	Far  = "192.0.2.2"
)

const (
	deviceName = "slow"
	setUp      = "address add " + Near + " peer " + Far + " dev " + deviceName + "\n" +
		"link set " + deviceName + " txqueuelen 20000 up\n"

	// Positions in a packet, which begins with a virtio header.
	posIP          = 10
	posSource      = posIP + 12
	posDestination = posIP + 16
)

// Link is a TUN device that returns each packet after a delay, with its source and destination swapped.
type Link struct {
	device     *os.File
	delayNanos atomic.Int64
}

type packet struct {
	due  time.Time
	size int
	data [posIP + 1<<16]byte
}

var packets = sync.Pool{New: func() any { return new(packet) }}

// New creates a link without a delay, which is removed when the test ends. Only one can exist at a time.
func New(t testing.TB) *Link {
	t.Helper()
	blockdev.RequireIsolation(t)
	request, err := unix.NewIfreq(deviceName)
	must.Succeed(t, err)
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	must.Succeed(t, err)
	// With segmentation offload, packets have up to 64 KiB, so the link needs little CPU.
	must.Succeed(t, unix.IoctlIfreq(fd, unix.TUNSETIFF, request),
		unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4))

	l, queue := &Link{device: os.NewFile(uintptr(fd), deviceName)}, make(chan *packet, 1<<14)
	var running sync.WaitGroup
	running.Go(func() { l.receive(queue) })
	running.Go(func() { l.deliver(queue) })
	t.Cleanup(func() {
		must.Succeed(t, l.device.Close())
		running.Wait()
	})
	if r := proc.Run(t, setUp, "ip", "-batch", "-"); r.Exit != 0 {
		t.Fatalf("configure the link: %s", r.Stderr)
	}
	// A new connection must not inherit what earlier ones measured. The setting belongs to the namespace.
	must.Succeed(t, os.WriteFile("/proc/sys/net/ipv4/tcp_no_metrics_save", []byte("1"), 0))
	return l
}

// SetRoundTrip sets the round-trip time.
func (l *Link) SetRoundTrip(d time.Duration) { l.delayNanos.Store(int64(d / 2)) }

func (l *Link) receive(queue chan<- *packet) {
	defer close(queue)
	for {
		p := packets.Get().(*packet)
		n, err := l.device.Read(p.data[:])
		if err != nil {
			return
		}
		if version := p.data[posIP] >> 4; version == 4 {
			p.size, p.due = n, time.Now().Add(time.Duration(l.delayNanos.Load()))
			queue <- p
		}
	}
}

func (l *Link) deliver(queue <-chan *packet) {
	for p := range queue {
		source, destination := (*[4]byte)(p.data[posSource:]), (*[4]byte)(p.data[posDestination:])
		*source, *destination = *destination, *source // the checksums do not depend on their order
		time.Sleep(time.Until(p.due))
		_, _ = l.device.Write(p.data[:p.size]) // TCP retransmits a lost packet
		packets.Put(p)
	}
}
