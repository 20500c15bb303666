// Busyports runs a command while Tidemark's default ports are in use, as they are beside "make run" or Kafka. It fails
// if the command fails or connects to one of them, because a test must leave the user's broker alone.
package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
)

func main() {
	if len(os.Args) < 2 {
		fail("usage: busyports COMMAND [ARGUMENT…]")
	}
	var connected atomic.Bool
	for _, address := range []string{":9092", ":9093", ":9464"} {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			fail(err)
		}
		go reportConnections(listener, &connected)
	}
	cmd := exec.Command(os.Args[1], os.Args[2:]...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		fail(err)
	}
	if connected.Load() {
		fail("a test has connected to a default port")
	}
}

func reportConnections(listener net.Listener, connected *atomic.Bool) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			fail(err)
		}
		connected.Store(true)
		fmt.Fprintln(os.Stderr, "unexpected connection to", conn.LocalAddr())
		_ = conn.Close()
	}
}

func fail(reason any) {
	fmt.Fprintln(os.Stderr, "busyports:", reason)
	os.Exit(1)
}
