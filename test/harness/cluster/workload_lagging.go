package cluster

import (
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/rawclient"
)

// StartSlowFetch acts as a lagging consumer: it requests the oldest records of a partition from the leader, and leaves
// the response unread. The leader keeps using the segment if maxBytes exceeds the socket buffers. finish reads the
// response and adds its records to the history. It returns false if the leader has closed the connection.
func (w *Workload) StartSlowFetch(t testing.TB, p Partition, maxBytes int32) (finish func() bool) {
	t.Helper()
	const name = "lagging consumer"
	leader := w.Cluster.Broker(p.Leader)
	socket, err := w.Cluster.dialClient(t.Context(), "tcp", leader.Addr)
	must.Succeed(t, err)
	conn, reader := rawclient.New(socket), leader.Reader(w.Topic, p.Partition)
	req := reader.fetchRequest(0, maxBytes, followerFetchVersion)
	must.Succeed(t, conn.Send(req))
	return func() bool {
		defer conn.Close()
		resp, err := conn.Receive(req)
		if err != nil {
			return false
		}
		fetched, err := reader.decode(0, resp)
		if IsFinal(err) {
			w.reportViolation("%s: %v", name, err)
		}
		for _, r := range fetched.records {
			w.locked(func() { w.consumed[name] = append(w.consumed[name], positionOf(r)) })
		}
		return true
	}
}
