package recording

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/repo"
	"tidemark/vfs"
)

// fakeT collects the failures of a test that is expected to fail.
type fakeT struct {
	testing.TB
	name     string
	failures string
	cleanups []func()
}

func (f *fakeT) Name() string                      { return f.name }
func (f *fakeT) Failed() bool                      { return f.failures != "" }
func (f *fakeT) Cleanup(cleanup func())            { f.cleanups = append(f.cleanups, cleanup) }
func (f *fakeT) Errorf(format string, args ...any) { f.failures += fmt.Sprintf(format, args...) }
func (f *fakeT) Fatal(args ...any)                 { f.Fatalf("%s", fmt.Sprint(args...)) }

func (f *fakeT) Fatalf(format string, args ...any) {
	f.Errorf(format, args...)
	runtime.Goexit()
}

type testFunc func(*fakeT, *Recording)

// run runs a test as the package testing does, and returns its failures.
func run(t *testing.T, o options, test testFunc) string {
	f := &fakeT{TB: t, name: "TestExample"}
	var running sync.WaitGroup
	running.Go(func() {
		defer func() {
			if cause := recover(); cause != nil {
				f.Errorf("panic: %v", cause)
			}
		}()
		defer func() {
			for _, cleanup := range slices.Backward(f.cleanups) {
				cleanup()
			}
		}()
		test(f, open(f, o))
	})
	running.Wait()
	return f.failures
}

func mustPass(t *testing.T, o options, test testFunc) {
	t.Helper()
	if failures := run(t, o, test); failures != "" {
		t.Fatal(failures)
	}
}

func recordIn(dir string) options { return options{dir: dir, live: true, write: true} }

// expect returns a test that asks for values, given as "subtest key value". In a live run Kafka returns those.
func expect(values ...string) testFunc {
	return func(t *fakeT, r *Recording) {
		for _, v := range values {
			fields := strings.SplitN(v, " ", 3)
			t.name = "TestExample/" + fields[0]
			got := Value(t, r, fields[1], func() string {
				if !r.live {
					t.Errorf("a replay has called Kafka")
				}
				return fields[2]
			})
			if got != fields[2] {
				t.Errorf("%s: got %s", v, got)
			}
		}
	}
}

func TestReplayOrdersValuesPerSubtestAndKey(t *testing.T) {
	dir := t.TempDir()
	mustPass(t, recordIn(dir), expect("b x 1", "a x 2", "a y 3", "a x 4"))
	mustPass(t, options{dir: dir}, expect("a y 3", "a x 2", "a x 4", "b x 1"))
	mustPass(t, options{dir: dir, filtered: true}, expect("b x 1"))
}

func TestOutdatedRecordingNamesTheMakeTarget(t *testing.T) {
	dir := t.TempDir()
	mustPass(t, recordIn(dir), expect("a x 1"))
	for name, failures := range map[string]string{
		"no file":       run(t, options{dir: t.TempDir()}, expect()),
		"other version": run(t, options{dir: dir, version: "9.9.9"}, expect("a x 1")),
		"other key":     run(t, options{dir: dir}, expect("a y 1")),
		"one more":      run(t, options{dir: dir}, expect("a x 1", "a x 1")),
		"unused value":  run(t, options{dir: dir}, expect()),
		"other type": run(t, options{dir: dir}, func(t *fakeT, r *Recording) {
			t.name += "/a"
			Value[int](t, r, "x", nil)
		}),
	} {
		if !strings.Contains(failures, "`make record PACKAGES=./test/harness/recording`") {
			t.Errorf("%s: the failures are %q", name, failures)
		}
	}
}

func TestOnlyACompletePassingLiveRunWrites(t *testing.T) {
	dir := t.TempDir()
	mustPass(t, recordIn(dir), expect("a x old"))
	for name, c := range map[string]struct {
		options options
		test    testFunc
		failure string
	}{
		"not recording":  {options{dir: dir, live: true}, expect("a x new"), ""},
		"no Kafka":       {options{dir: dir, write: true}, expect("a x new"), "real Kafka"},
		"filtered":       {options{dir: dir, live: true, write: true, filtered: true}, expect("a x new"), "whole test"},
		"failure":        {recordIn(dir), func(t *fakeT, _ *Recording) { t.Errorf("differs") }, "differs"},
		"panic":          {recordIn(dir), func(*fakeT, *Recording) { panic("bug") }, "bug"},
		"temporary path": {recordIn(dir), expect("a x " + filepath.Join(os.TempDir(), t.Name())), "this machine"},
		"source path":    {recordIn(dir), expect("a x " + repo.Path("go.mod")), "this machine"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := run(t, c.options, c.test); !strings.Contains(got, c.failure) || c.failure == "" && got != "" {
				t.Errorf("the failures are %q, want %q", got, c.failure)
			}
			mustPass(t, options{dir: dir}, expect("a x old"))
		})
	}
}

func TestOnlyLargeRecordingsAreCompressed(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		size int
		file string
	}{{1, "TestExample.jsonl"}, {maxPlainSize, "TestExample.jsonl.gz"}, {2, "TestExample.jsonl"}} {
		test := expect("a x " + strings.Repeat("v", c.size))
		mustPass(t, recordIn(dir), test)
		mustPass(t, options{dir: dir}, test)
		if files, err := os.ReadDir(dir); err != nil || len(files) != 1 || files[0].Name() != c.file {
			t.Errorf("%d bytes: the files are %v (%v), want %s", c.size, files, err, c.file)
		}
	}
}

func TestReplayUsesTheRecordedSeedScaleAndTime(t *testing.T) {
	dir := t.TempDir()
	var seen []string
	for i, o := range []options{recordIn(dir), {dir: dir}} {
		t.Setenv("TIDEMARK_SEED", fmt.Sprint(7+i))
		t.Setenv("TIDEMARK_SCALE", fmt.Sprint(2+i))
		mustPass(t, o, func(t *fakeT, r *Recording) {
			seen = append(seen, fmt.Sprint(r.Seed(t), r.Scale(t), slices.Collect(r.Seeds(t, 1)), r.Now(t)))
		})
		time.Sleep(2 * time.Millisecond)
	}
	if seen[0] != seen[1] || !strings.HasPrefix(seen[0], "7 2 [7 8] ") {
		t.Errorf("recorded %s, replayed %s", seen[0], seen[1])
	}
}

func TestBytes(t *testing.T) {
	data := slices.Concat(Bytes("\x00\x05topic%(4)"), make(Bytes, 1000))
	for c := range 256 {
		data = append(data, byte(255-c))
	}
	text, err := json.Marshal(data)
	if err != nil || !bytes.HasPrefix(text, []byte(`"%00%05topic%25(4)%(1000)%ff`)) {
		t.Fatalf("encoded as %s (%v)", text, err)
	}
	var decoded Bytes
	if err := json.Unmarshal(text, &decoded); err != nil || !bytes.Equal(decoded, data) {
		t.Errorf("decoded as %q (%v)", decoded, err)
	}
	for _, invalid := range []string{"%", "%0", "%zz", "%()", "%(-1)"} {
		if decoded.UnmarshalText([]byte(invalid)) == nil {
			t.Errorf("%q was accepted", invalid)
		}
	}
}

func TestDirectoryKeepsSizesAndTimes(t *testing.T) {
	dir, modified := t.TempDir(), time.Unix(1_700_000_000, 0)
	Directory{{Path: "obsolete", ModTime: modified}}.Restore(t, vfs.OS(), dir)
	want := Directory{{Path: "t-0/0.index", ModTime: modified, Size: 4096, Data: Bytes("\x00\x01")}}
	want.Restore(t, vfs.OS(), dir)
	if diff := cmp.Diff(want, ReadDirectory(t, dir)); diff != "" {
		t.Error(diff)
	}
}
