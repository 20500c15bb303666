package rescue

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tidemark/internal/broker"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/vfs"
)

// disk is the storage of a node under test.
type disk struct {
	fs   vfs.FS
	dirs []string
	node string // node.id
}

// starter runs a broker on a disk. stop ends it.
type starter func(t *testing.T, d disk) (addr string, stop func())

// properties keeps deleted topics and open transactions for longer than any test takes.
func (d disk) properties() map[string]string {
	return map[string]string{
		"log.dirs": strings.Join(d.dirs, ","), "node.id": d.node, "auto.create.topics.enable": "false",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		"transaction.max.timeout.ms": "86400000", "log.index.size.max.bytes": "4096",
		"tidemark.deleted.topics.keep.ms": "9223372036854775807", "tidemark.admin.listener": "",
	}
}

func tryTidemark(t *testing.T, d disk) (*broker.Broker, error) {
	props := d.properties()
	props["listeners"], props["log.segment.delete.delay.ms"] = "PLAINTEXT://127.0.0.1:0", "0"
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	return broker.Start(t.Context(), broker.Options{Properties: props, FS: d.fs, Logger: logger})
}

func startTidemark(t *testing.T, d disk) (string, func()) {
	t.Helper()
	b, err := tryTidemark(t, d)
	check(t, err)
	return b.Addresses()[0], func() { check(t, b.Stop(context.Background())) }
}

func startReadOnly(t *testing.T, d disk) (string, func()) {
	props := map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
	b, err := broker.Start(t.Context(), broker.Options{Properties: props, FS: d.fs, ReadOnly: d.dirs})
	check(t, err)
	return b.Addresses()[0], func() { check(t, b.Stop(context.Background())) }
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tool is a call of one of the tools.
type tool func(d disk, o Options) (*Summary, error)

func undelete(which UndeleteOptions) tool {
	return func(d disk, o Options) (*Summary, error) { return Undelete(context.Background(), d.dirs, o, which) }
}

func adopt(to AdoptOptions) tool {
	return func(d disk, o Options) (*Summary, error) { return Adopt(context.Background(), d.dirs, o, to) }
}

func asOf(as AsOfOptions) tool {
	return func(d disk, o Options) (*Summary, error) { return AsOf(context.Background(), d.dirs, o, as) }
}

func cut(which CutOptions) tool {
	return func(d disk, o Options) (*Summary, error) {
		targets, err := target.Resolve(d.fs, d.dirs)
		if err != nil {
			return nil, err
		}
		return Cut(context.Background(), targets, o, which)
	}
}

func (d disk) options(t *testing.T) Options {
	settings, err := target.NewSettings(d.fs, map[string]string{"log.index.size.max.bytes": "4096"}, nil)
	check(t, err)
	settings.AddSearchDirs(d.dirs)
	return Options{FS: d.fs, Clock: time.Now, Zone: time.UTC, Settings: settings, Apply: true, Report: func(any) {},
		Progress: func(string, int64) (func(int64), func()) { return func(int64) {}, func() {} }}
}

// apply runs a tool, and returns the kinds of its warnings.
func (d disk) apply(t *testing.T, run tool) (kinds []string) {
	t.Helper()
	o := d.options(t)
	o.Report = func(v any) {
		if w, ok := v.(Warning); ok {
			kinds = append(kinds, w.Kind)
		}
	}
	_, err := run(d, o)
	check(t, err)
	return kinds
}

func (d disk) warns(t *testing.T, run tool, kind string) {
	t.Helper()
	if kinds := d.apply(t, run); !slices.Contains(kinds, kind) {
		t.Fatalf("got the warnings %q, want %s", kinds, kind)
	}
}

func (d disk) refuses(t *testing.T, run tool, text string) {
	t.Helper()
	before := d.sums(t)
	if _, err := run(d, d.options(t)); err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want %q", err, text)
	}
	same(t, "files after a refusal", before, d.sums(t))
}

func (d disk) on(fsys vfs.FS) disk { return disk{fsys, d.dirs, d.node} }

// copiedTo returns the disk that AsOf makes of d.
func (d disk) copiedTo(to string) disk {
	if len(d.dirs) == 1 {
		return disk{d.fs, []string{to}, d.node}
	}
	return disk{d.fs, []string{to + "/1", to + "/2"}, d.node}
}

// sums returns the checksums of all files, by path.
func (d disk) sums(t *testing.T) map[string]string {
	sums := map[string]string{}
	for _, dir := range d.dirs {
		entries, err := d.fs.ReadDir(dir)
		check(t, err)
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if e.IsDir() {
				maps.Copy(sums, disk{fs: d.fs, dirs: []string{path}}.sums(t))
				continue
			}
			data, err := vfs.ReadFile(d.fs, path)
			check(t, err)
			sums[path] = fmt.Sprintf("%x", sha256.Sum256(data))
		}
	}
	return sums
}

// verify fails on the errors and warnings of "log verify".
func (d disk) verify(t *testing.T) {
	t.Helper()
	targets, err := target.Resolve(d.fs, d.dirs)
	check(t, err)
	_, err = verify.Run(t.Context(), d.fs, targets, verify.Options{Settings: d.options(t).Settings,
		Report: func(f verify.Finding) {
			if f.Severity != verify.Note {
				t.Errorf("verify: %+v", f)
			}
		}})
	check(t, err)
}

// serve starts a broker for the duration of use.
func (d disk) serve(t *testing.T, start starter, fn func(*client)) {
	t.Helper()
	addr, stop := start(t, d)
	defer stop()
	c := connect(t, addr)
	defer c.Close()
	fn(c)
}

// view returns what clients of Tidemark see. It leaves the disk unchanged.
func (d disk) view(t *testing.T) (v view) {
	t.Helper()
	d.on(vfs.Overlay(d.fs)).serve(t, startTidemark, func(c *client) { v = c.view() })
	return v
}

func same[T any](t *testing.T, what string, want, got T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("%s (-want +got):\n%s", what, diff)
	}
}

// mark returns a time that separates everything before the call from everything after it.
func mark() int64 {
	now := time.Now().UnixMilli()
	for time.Now().UnixMilli() <= now {
		time.Sleep(100 * time.Microsecond)
	}
	return now
}
