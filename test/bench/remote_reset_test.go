//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/s3test"
)

// remoteReset resets a group to a time at which every partition of a new broker has a remote segment.
func (s *session) remoteReset(dir string) string {
	const partitions, delay = 1000, 50 * time.Millisecond
	files := &shelf{session: s, dir: dir, root: filepath.Join(dir, "shelf")}
	s.check(os.Mkdir(files.root, 0o755))
	l := files.fill(shape{records: sixteenKiB}, slices.Max(s.logSizes()), "t", partitions)
	server, requests := files.serve(delay)
	process, addr := s.startTidemark(s.restore(dir, files.root, nil), server.Properties())
	defer process.Kill(s.b)
	s.check(insist(s.ctx, addr, func(w *wire) error { // this needs the remote log metadata, but no download
		_, err := offsetsAt(w, data{topic: "t", partitions: partitions}, l.latest()+1)
		return err
	}))
	// A new leader checks the bucket and writes a catalog for each partition, which is not part of a reset.
	s.settled(&counted{total: func() download { return download{requests: server.Requests.Load()} }}, 2*time.Second)
	var out string
	at, before, began := l.timeFrom(l.end/3), requests.Load(), time.Now()
	mostKiB, err := mostAnonymous(process.PID(), func() {
		out = s.runTidemark("kafka-consumer-groups", "--bootstrap-server", addr, "--timeout", "120000", "--group", "g",
			"--topic", "t", "--reset-offsets", "--execute", "--to-datetime",
			time.UnixMilli(at).UTC().Format("2006-01-02T15:04:05.000Z"))
	})
	took := time.Since(began)
	s.check(err)
	right := regexp.MustCompile(fmt.Sprintf(`g +t +\d+ +%d\s`, l.answer(at))).FindAllString(out, -1)
	if len(right) != partitions {
		s.b.Fatalf("%d partitions were reset to offset %d:\n%s", len(right), l.answer(at), out)
	}
	return "| reset by time; 50 ms per request | seconds | requests | peak anonymous memory, MiB |\n" +
		"|---|---:|---:|---:|\n" +
		fmt.Sprintf("| %d partitions | %s | %d | %d |\n", partitions, number(took.Seconds()), requests.Load()-before,
			mostKiB>>10)
}

// serve starts an S3 server that takes the objects of segments from the shelf, because they would not fit into its
// memory. It delays and counts their downloads.
func (s *shelf) serve(delay time.Duration) (*s3test.Server, *atomic.Int64) {
	server, requests := s3test.Fake(s.b), new(atomic.Int64)
	suffixes := []string{objects.LogSuffix, objects.IndexesSuffix, objects.ManifestSuffix}
	server.Intercept(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if r.Method != http.MethodGet || !slices.Contains(suffixes, path.Ext(r.URL.Path)) {
			store.ServeHTTP(w, r)
			return
		}
		requests.Add(1)
		pause(r.Context(), delay)
		w.Header().Set("Content-Type", "application/octet-stream") // the broker would take text for an error page
		http.ServeFile(w, r, filepath.Join(s.root, strings.TrimPrefix(r.URL.Path, "/"+s3test.Bucket)))
	})
	return server, requests
}
