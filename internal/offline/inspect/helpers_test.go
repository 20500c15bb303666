package inspect_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/offline/inspect"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sample returns all elements or, with -short, every n-th.
func sample[T any](all []T, n int) (out []T) {
	for i, v := range all {
		if !testing.Short() || i%n == 0 {
			out = append(out, v)
		}
	}
	return out
}

// load copies a tree of a golden case into memory and returns the folder.
func load(t testing.TB, c golden.Case, tree golden.Tree) (*vfs.Mem, string) {
	t.Helper()
	fsys := vfs.NewMem()
	dir := "/data/" + c.PartitionName()
	c.CopyTo(t, fsys, tree, dir)
	return fsys, dir
}

// loadData copies a log directory that Kafka wrote into memory.
func loadData(t *testing.T) *vfs.Mem {
	t.Helper()
	fsys := vfs.NewMem()
	golden.Load(t, "13-data").CopyTo(t, fsys, golden.Data, "/data")
	return fsys
}

func target(t testing.TB, fsys vfs.FS, dir string) inspect.Target {
	t.Helper()
	all, err := inspect.Resolve(fsys, []string{dir})
	if err != nil || len(all) != 1 {
		t.Fatalf("%s: %d targets, %v", dir, len(all), err)
	}
	return all[0]
}

func settings(t testing.TB, fsys vfs.FS, overrides map[string]string) *inspect.Settings {
	t.Helper()
	s, err := inspect.NewSettings(fsys, nil, overrides)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// verify checks a folder and returns what it found.
func verify(t testing.TB, fsys vfs.FS, dir string) []inspect.Finding {
	t.Helper()
	targets, err := inspect.Resolve(fsys, []string{dir})
	if err != nil {
		t.Fatal(err)
	}
	var found []inspect.Finding
	summary, err := inspect.Verify(context.Background(), fsys, targets, inspect.VerifyOptions{
		Settings: settings(t, fsys, nil), Report: func(f inspect.Finding) { found = append(found, f) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if int(summary.Found()) != len(found) {
		t.Errorf("the summary counts %d findings, %d were reported", summary.Found(), len(found))
	}
	return found
}

// repair repairs a folder and returns the actions and the remaining findings.
func repair(t testing.TB, fsys vfs.FS, dir string, apply bool) (*inspect.RepairSummary, []inspect.Action,
	[]inspect.Finding, error) {
	t.Helper()
	targets, err := inspect.Resolve(fsys, []string{dir})
	if err != nil {
		return nil, nil, nil, err
	}
	var actions []inspect.Action
	var left []inspect.Finding
	var overrides map[string]string
	if strings.Contains(dir, "missing-all-indexes") { // there is no index to infer the interval from
		overrides = map[string]string{"index.interval.bytes": "250"}
	}
	s, err := inspect.NewSettings(fsys, nil, overrides)
	if err != nil {
		t.Fatal(err)
	}
	summary, err := inspect.Repair(context.Background(), fsys, targets, inspect.RepairOptions{
		Settings: s, Apply: apply,
		Report: func(a inspect.Action) { actions = append(actions, a) },
		Left:   func(f inspect.Finding) { left = append(left, f) },
	})
	return summary, actions, left, err
}

func texts(found []inspect.Finding) string {
	var b strings.Builder
	for _, f := range found {
		fmt.Fprintf(&b, "%s %s %s@%d offset %d: %s\n", f.Severity, f.Kind, filepath.Base(f.File), f.Pos, f.Offset, f.What)
	}
	return b.String()
}

func hasFinding(found []inspect.Finding, kind inspect.Kind, file string) bool {
	return slices.ContainsFunc(found, func(f inspect.Finding) bool { return f.Kind == kind && f.File == file })
}

func read(t *testing.T, fsys vfs.FS, dir, file string) []byte {
	t.Helper()
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, file))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func replace(t *testing.T, fsys vfs.FS, name string, data []byte) {
	t.Helper()
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_TRUNC, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(data, 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

func hash(data []byte) string { return fmt.Sprintf("%d %x", len(data), sha256.Sum256(data)) }

type placed struct {
	h   record.Header
	pos int64
}

func batches(log []byte) (out []placed) {
	for pos := int64(0); ; {
		h, entry, rest, err := record.NextEntry(log)
		if err != nil {
			return out
		}
		out = append(out, placed{h, pos})
		pos, log = pos+int64(len(entry)), rest
	}
}
