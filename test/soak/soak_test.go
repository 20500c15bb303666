//go:build oracle

package soak

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/scraper"
)

var duration = flag.Duration("soak-duration", time.Hour, "how long the cycles of TestSoak run")

const (
	cyclePeriod = 15 * time.Second
	// expiryTime is enough for the members, offsets, producers and segments of the last cycle to expire.
	expiryTime = 2 * time.Minute
)

func TestSoak(t *testing.T) {
	w := newWorkload(t, startCluster(t))
	w.createArchive(t)
	warmUp, pause := *duration/6, min(expiryTime, *duration/8)
	w.run(t, warmUp)
	w.fillRemoteCaches(t)
	first, firstCycle := w.sampleIdle(t, pause), w.cycles
	t.Logf("after the warm-up: %v", first)
	w.run(t, *duration-warmUp)
	w.fillRemoteCaches(t)
	last := w.sampleIdle(t, pause)
	// A busy machine delays expiry, whereas a leak remains.
	for began := time.Now(); len(violations(first, last)) > 0 && time.Since(began) < proc.Timeout; {
		last.keepLowest(w.sampleIdle(t, cyclePeriod))
	}

	fmt.Printf("| resource | after cycle %d | after cycle %d | allowed growth |\n|---|--:|--:|--:|\n",
		firstCycle, w.cycles)
	for _, u := range first.usages() {
		fmt.Printf("| %v | %d | %d | %d |\n", u, first[u], last[u], allowedGrowth[u.resource])
	}
	for _, violation := range violations(first, last) {
		t.Error(violation)
	}
	if t.Failed() {
		w.logFileCounts(t)
	}
	// Restarts and elections make some requests fail, but a step that rarely works could hide a leak.
	for _, name := range slices.Sorted(maps.Keys(w.failures)) {
		t.Logf("the step %q failed in %d of %d cycles", name, w.failures[name], w.cycles)
		if w.failures[name] > w.cycles/2 {
			t.Errorf("the step %q must succeed in at least half of the cycles", name)
		}
	}
	for _, n := range w.nodes {
		n.Stop(t)
	}
}

// run repeats cycles. Only the last node restarts, so that leaks accumulate in the others.
func (w *workload) run(t *testing.T, length time.Duration) {
	for began := time.Now(); time.Since(began) < length; {
		w.cycles++
		cycleBegan := time.Now()
		done := make(chan map[string]error, 1)
		go func() { done <- w.cycle(t.Context()) }()
		if w.cycles%6 == 0 {
			time.Sleep(2 * time.Second)
			if w.cycles%12 == 0 {
				w.nodes[2].Stop(t)
			} else {
				w.nodes[2].Kill(t)
			}
			w.nodes[2].Start(t)
		}
		for name, err := range <-done {
			if err != nil {
				w.failures[name]++
				t.Logf("cycle %d, %s: %.300q", w.cycles, name, err.Error())
			}
		}
		if took := time.Since(cycleBegan); took > 2*cyclePeriod {
			t.Logf("cycle %d took %v", w.cycles, took.Round(time.Second))
		}
		time.Sleep(cyclePeriod - time.Since(cycleBegan))
		if w.cycles%10 == 0 {
			t.Logf("cycle %d: %v", w.cycles, w.sample(t))
		}
	}
}

// sampleIdle returns the lowest values during a pause between two cycles.
func (w *workload) sampleIdle(t *testing.T, pause time.Duration) sample {
	lowest := w.sample(t)
	for began := time.Now(); time.Since(began) < pause; {
		time.Sleep(5 * time.Second)
		if err := w.deleteLeftovers(t.Context()); err != nil {
			t.Log(err)
		}
		removeStrays(t, w.nodes[2])
		lowest.keepLowest(w.sample(t))
	}
	return lowest
}

// removeStrays removes the replicas that were deleted or moved away while a node was down. As in Kafka, the node
// renames their directories at startup, and leaves them to the operator.
func removeStrays(t *testing.T, n *node.Node) {
	for _, path := range entriesOf(n) {
		name := filepath.Base(path)
		expected := strings.HasPrefix(name, cyclePrefix) || strings.HasPrefix(name, "moved-0.")
		if expected && strings.HasSuffix(name, "-stray") {
			t.Logf("removing %s from %s", name, n.Name)
			must.Succeed(t, os.RemoveAll(path))
		}
	}
}

func (c *cluster) logFileCounts(t *testing.T) {
	for _, n := range c.nodes {
		for _, path := range entriesOf(n) {
			t.Logf("%s, files in %s: %d", n.Name, filepath.Base(path), countFiles(path))
		}
	}
}

// entriesOf lists the files and directories at the top of a node's log directories.
func entriesOf(n *node.Node) (paths []string) {
	for _, dir := range n.Dirs() {
		paths = append(paths, must.Value(filepath.Glob(filepath.Join(dir, "*")))...)
	}
	return paths
}

func (c *cluster) sample(t *testing.T) sample {
	s := sample{{"bucket", files}: countFiles(c.bucket)}
	for _, n := range c.nodes {
		if !n.Running() {
			t.Fatalf("%v has exited", n)
		}
		var text string
		eventually.NoError(t, func() (err error) {
			text, err = c.get(t.Context(), n, "/metrics")
			return err
		})
		metrics := must.Value(scraper.Parse(text)).Samples
		// With GOGC=100, the collector's target is about twice the live heap.
		s[usage{n.Name, heapKiB}] = int(metrics["go_memstats_next_gc_bytes"]) / 2 >> 10
		s[usage{n.Name, goroutines}] = int(metrics["go_goroutines"])
		s[usage{n.Name, descriptors}] = int(metrics["process_open_fds"])
		s[usage{n.Name, series}] = len(metrics)
		s[usage{n.Name, files}] = countFiles(filepath.Dir(n.Dir()))
	}
	return s
}

// countFiles also counts directories. It leaves out the remote log metadata, which grows forever, as in Kafka.
func countFiles(dir string) (count int) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && !strings.Contains(path, "__remote_log_metadata-") {
			count++
		}
		return nil // the nodes delete files during the walk
	})
	return count
}
