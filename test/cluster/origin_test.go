//go:build cluster

package cluster

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// census says which node owns which connection. Reading that from /proc is slow, so all who wait share the next
// reading. With one reading each, a busy machine would never recover: nodes time out and open even more connections.
type census struct {
	mu     sync.Mutex
	begun  time.Time
	owners map[[2]string]int32 // by local and remote port, in hex
}

// origin returns the node that opened a connection, or false if it has closed its end. It accepts any reading
// that began after since.
func (w *network) origin(conn net.Conn, since time.Time) (id int32, ok bool) {
	port := func(a net.Addr) string { return fmt.Sprintf("%04X", a.(*net.TCPAddr).Port) }
	for try := 0; try < 3 && !ok; try++ { // a listing can miss a socket while others open and close
		w.census.mu.Lock()
		if w.census.begun.Before(since) {
			w.census.begun = time.Now()
			w.census.owners = w.readOwners()
		}
		id, ok = w.census.owners[[2]string{port(conn.RemoteAddr()), port(conn.LocalAddr())}]
		since = w.census.begun.Add(1)
		w.census.mu.Unlock()
	}
	return id, ok
}

func (w *network) readOwners() map[[2]string]int32 {
	w.mu.Lock()
	pids := maps.Clone(w.pids)
	w.mu.Unlock()
	files, owners := map[string]int32{}, map[[2]string]int32{}
	for id, pid := range pids {
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
		for _, path := range descriptors {
			if target, err := os.Readlink(path); err == nil {
				files[target] = id
			}
		}
	}
	port := func(address string) string { return address[len(address)-4:] }
	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(path) // a system without IPv6 has only the first
		for line := range strings.Lines(string(table)) {
			f := strings.Fields(line)
			if id, owned := files["socket:["+f[9]+"]"]; owned {
				owners[[2]string{port(f[1]), port(f[2])}] = id
			}
		}
	}
	return owners
}
