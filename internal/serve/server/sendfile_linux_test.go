package server

import (
	"context"
	"testing"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/pagecache"
	"tidemark/vfs"
)

// The temporary directory is often a tmpfs, which has no RWF_NOWAIT.
func TestReadCachedNeedsTheWholeRange(t *testing.T) {
	const n = 10_000
	for _, dir := range []string{pagecache.DiskDir(t), t.TempDir()} {
		f, data := randomFileIn(t, dir, n)
		fd, _ := f.Fd()
		b := make([]byte, n-100)
		if !readCached(fd, b, 100) || string(b) != string(data[100:]) {
			t.Errorf("%s: a range that was just written was not read", dir)
		}
		if readCached(fd, b, 101) {
			t.Errorf("%s: a range past the end of the file counts as read", dir)
		}
	}
}

// fileAtLimit blocks its cold reads until release is closed, and fails those that bypass the limit.
type fileAtLimit struct {
	vfs.File
	release chan struct{}
}

func (fileAtLimit) ReadAt([]byte, int64) (int, error) { return 0, errShortFile }

func (f fileAtLimit) ReadCold(p []byte, pos int64) (int, error) {
	<-f.release
	return f.File.ReadAt(p, pos)
}

// A cold range waits while the limit on disk reads is reached. A cached range does not.
func TestColdReadsAreBounded(t *testing.T) {
	const n = 1 << 20
	cold, data := randomFileIn(t, pagecache.DiskDir(t), n)
	warm, _ := randomFile(t, n)
	pagecache.Drop(t, cold, n)
	release := make(chan struct{})
	s := start(t, func(_ context.Context, r *protocol.Request, reply func(protocol.Response)) {
		f := []vfs.File{cold, warm}[r.Header.CorrelationID]
		reply(protocol.Response{Body: protocol.Parts{protocol.FilePart(fileAtLimit{f, release}, 0, n)}})
	}, nil)
	a, b := s.dial(t), s.dial(t)
	a.send(request(0))
	for range 5 {
		b.send(request(1))
		b.receive()
	}
	close(release)
	if _, got := a.receive(); string(got) != string(data) {
		t.Error("body changed")
	}
}
