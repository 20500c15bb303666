//go:build dist && linux

package image

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"tidemark/test/harness/must"
)

const (
	// containerIP is the address of a container's names. Like another container, a client that connects to it does not
	// reach a server that listens on localhost only.
	containerIP = "127.0.0.2"
	ownNetwork  = "/proc/thread-self/ns/net"
)

// network is a network namespace with only a loopback device, so nothing in it can reach the outside.
type network struct{ namespace *os.File }

func newNetwork(t testing.TB) *network {
	n := new(network)
	must.Succeed(t, switchNetwork(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (err error) {
		n.namespace, err = os.Open(ownNetwork)
		return errors.Join(err, raiseLoopback())
	}))
	t.Cleanup(func() { _ = n.namespace.Close() })
	return n
}

func raiseLoopback() error {
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return errors.Join(unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request), unix.Close(socket))
}

// switchNetwork runs f on a thread that enter has moved to another namespace, and then moves the thread back.
func switchNetwork(enter, f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(ownNetwork)
	if err != nil {
		return err
	}
	defer home.Close()
	if err := enter(); err != nil {
		return fmt.Errorf("enter a network namespace, which needs root: %w", err)
	}
	return errors.Join(f(), unix.Setns(int(home.Fd()), unix.CLONE_NEWNET))
}

func (n *network) do(f func() error) error {
	return switchNetwork(func() error { return unix.Setns(int(n.namespace.Fd()), unix.CLONE_NEWNET) }, f)
}

// dial takes an IP address, because a name would be resolved on other threads. Nothing answers at the address of a
// container that is gone, and the kernel would try for minutes.
func (n *network) dial(address string) (conn net.Conn, err error) {
	err = n.do(func() error {
		conn, err = net.DialTimeout("tcp", address, 2*time.Second)
		return err
	})
	return conn, err
}

// client reaches the broker's listener at address as a published port does: whatever the broker advertises leads there.
func (n *network) client(t testing.TB, address string) *kgo.Client {
	dial := func(context.Context, string, string) (net.Conn, error) { return n.dial(address) }
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.Dialer(dial))
	must.Succeed(t, err)
	t.Cleanup(client.Close)
	return client
}

// produce creates a topic with one record.
func produce(t testing.TB, client *kgo.Client) {
	t.Helper()
	_, err := kadm.NewClient(client).CreateTopic(patient(t), 1, -1, nil, "probe")
	must.Succeed(t, err)
	must.Succeed(t, client.ProduceSync(patient(t), &kgo.Record{Topic: "probe", Value: []byte("hello")}).FirstErr())
}

// consume expects that record and commits its offset, which needs the group coordinator.
func consume(t testing.TB, client *kgo.Client) {
	t.Helper()
	consumer, err := kgo.NewClient(append(client.Opts(), kgo.ConsumeTopics("probe"))...)
	must.Succeed(t, err)
	defer consumer.Close()
	fetches := consumer.PollFetches(patient(t))
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "hello" {
		t.Fatalf("consumed %v (%v)", records, fetches.Err())
	}
	must.Succeed(t, kadm.NewClient(client).CommitAllOffsets(patient(t), "readers", kadm.OffsetsFromFetches(fetches)))
}
