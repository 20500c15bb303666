// Package recording lets a test that compares Tidemark with Kafka run without Java, by replaying what Kafka returned
// in an earlier run.
//
//	go test                                 replays testdata/recordings/NAME.jsonl, or NAME.jsonl.gz if it is large
//	go test -tags oracle                    uses a real Kafka, and ignores the recording
//	TIDEMARK_RECORD=1 go test -tags oracle  also writes the recording of each test that passes ("make record")
//
// A test must ask for the same values in every run. It therefore takes its seed, its scale and the time from the
// [Recording], and does not depend on -short or on the order of a map.
package recording

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/repo"
	"tidemark/test/harness/trial"
)

const recordVariable = "TIDEMARK_RECORD"

// packageDir is read at startup, because a test may change the working directory.
var packageDir, _ = os.Getwd()

// Recording holds the values of one test and its subtests. It is safe for concurrent use.
type Recording struct {
	options
	path string

	mu       sync.Mutex
	recorded []entry                       // in a live run
	unused   map[entryID][]json.RawMessage // in a replay
}

// options are what a recording takes from the build, the environment and the command line.
type options struct {
	dir      string
	version  string // of Kafka
	live     bool
	write    bool
	filtered bool // some subtests may not run
}

// Open returns the recording that is named after t. Call it first in the test, so that a failure in any cleanup
// function still prevents the recording from being written.
func Open(t testing.TB) *Recording {
	t.Helper()
	return OpenVersion(t, oracle.Version)
}

// OpenVersion is [Open] for a test that runs another version of Kafka.
func OpenVersion(t testing.TB, version string) *Recording {
	t.Helper()
	value := func(name string) string { return flag.Lookup("test." + name).Value.String() }
	return open(t, options{
		dir: filepath.Join(packageDir, "testdata", "recordings"), version: version,
		live: Live, write: os.Getenv(recordVariable) == "1",
		filtered: strings.Count(value("run"), "/") > strings.Count(t.Name(), "/") || value("skip") != "" ||
			value("failfast") == "true",
	})
}

func open(t testing.TB, o options) *Recording {
	t.Helper()
	r := &Recording{options: o, path: filepath.Join(o.dir, t.Name()+".jsonl")}
	switch {
	case o.write && !o.live:
		t.Fatalf("only a run against a real Kafka may write a recording; %s", advice())
	case o.write && o.filtered:
		t.Fatal("a recording needs the whole test: do not use -skip, -failfast, or -run with a subtest")
	case !o.live:
		if err := r.load(); err != nil {
			t.Fatalf("no usable recording: %v; %s", err, advice())
		}
	}
	t.Cleanup(func() { r.finish(t) })
	return r
}

// finish writes the recording of a test that has passed, or checks that the replay has used all of it.
func (r *Recording) finish(t testing.TB) {
	// A test that panics is marked as failed only after its cleanup functions have run.
	panicking := bytes.Contains(debug.Stack(), []byte("\npanic("))
	if t.Failed() || t.Skipped() || panicking || r.filtered {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.write {
		if err := r.save(); err != nil {
			t.Errorf("write %s: %v", r.path, err)
		}
	}
	for id, values := range r.unused {
		if len(values) > 0 {
			t.Errorf("the recording is outdated: %s did not use %q; %s", id.Test, id.Key, advice())
			return
		}
	}
}

func advice() string {
	return fmt.Sprintf("run `make record PACKAGES=.%s`", strings.TrimPrefix(packageDir, repo.Path(".")))
}

// Value returns the result of fromKafka in a live run, and the recorded result in a replay, which never calls the
// function. The result passes through JSON in both cases.
//
// The key should contain all that the result depends on, so that a changed test finds no stale value. Each subtest has
// its own keys, and values with equal keys are replayed in the order in which they were recorded.
func Value[T any](t testing.TB, r *Recording, key string, fromKafka func() T) T {
	t.Helper()
	id := entryID{Test: t.Name(), Key: strings.ToValidUTF8(key, "?")}
	var encoded json.RawMessage
	if r.live {
		var err error
		if encoded, err = json.Marshal(fromKafka()); err != nil {
			t.Fatalf("record %q: %v", key, err)
		}
		r.add(entry{id, encoded})
	} else if encoded = r.take(id); encoded == nil {
		t.Fatalf("the recording has no value for %q; if the test has changed, %s", key, advice())
	}
	var value T
	if err := json.Unmarshal(encoded, &value); err != nil {
		t.Fatalf("decode the value for %q: %v; %s", key, err, advice())
	}
	return value
}

// Digest returns a short hash, which represents large or binary input in a key.
func Digest(input []byte) string {
	sum := sha256.Sum256(input)
	return fmt.Sprintf("%x", sum[:5])
}

func (r *Recording) add(e entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.write {
		r.recorded = append(r.recorded, e)
	}
}

func (r *Recording) take(id entryID) json.RawMessage {
	r.mu.Lock()
	defer r.mu.Unlock()
	values := r.unused[id]
	if len(values) == 0 {
		return nil
	}
	r.unused[id] = values[1:]
	return values[0]
}

// Seed returns the [trial.Seed] of the run against Kafka.
func (r *Recording) Seed(t testing.TB) uint64 {
	t.Helper()
	return Value(t, r, "seed", func() uint64 { return trial.Seed(t) })
}

// Seeds returns the [trial.Seeds] of the run against Kafka.
func (r *Recording) Seeds(t testing.TB, n int) iter.Seq[uint64] {
	t.Helper()
	return slices.Values(Value(t, r, fmt.Sprint(n, " seeds"), func() []uint64 {
		return slices.Collect(trial.Seeds(t, n))
	}))
}

// Scale returns the [trial.Scale] of the run against Kafka.
func (r *Recording) Scale(t testing.TB) int {
	t.Helper()
	return Value(t, r, "scale", func() int { return trial.Scale(t) })
}

// Now returns the time of this call in the run against Kafka, in UTC and in whole milliseconds.
func (r *Recording) Now(t testing.TB) time.Time {
	t.Helper()
	return Value(t, r, "time", func() time.Time { return time.Now().UTC().Truncate(time.Millisecond) })
}
