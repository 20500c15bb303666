package container

import (
	"io"
	"log/slog"
	"net"
	"time"
)

// requestWait is how long a connection to the unused controller port is given to send a request.
const requestWait = 200 * time.Millisecond

// warnOfRequests returns a function that warns if a connection to a single node's controller port sends data, which a
// health check does not. It is not safe for concurrent use, and warns at most once a minute.
func warnOfRequests(log *slog.Logger) func(net.Conn) {
	var due time.Time
	return func(conn net.Conn) {
		if time.Now().Before(due) {
			return
		}
		_ = conn.SetReadDeadline(time.Now().Add(requestWait)) // if the socket is dead, the read fails too
		const shortestRequest = 8                             // some health checks send a line break
		if _, err := io.ReadFull(conn, make([]byte, shortestRequest)); err == nil {
			due = time.Now().Add(time.Minute)
			log.Warn("closed a connection to the controller listener, because this is a single node: set "+
				"TIDEMARK_CONTROLLER_OPEN=true to let other brokers join, and give clients a broker's port",
				"client", conn.RemoteAddr().String(), "address", conn.LocalAddr().String())
		}
	}
}
