package inspect_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"tidemark/internal/observe/htmlreport"
	"tidemark/internal/offline/export"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/golden"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// TestReadGenerated runs every reading operation on directories with generated corruption. None may fail, except
// that a read of committed records refuses to guess a corrupt marker. If the logs are intact, the results must not
// change, whatever happened to the other files. Otherwise a lookup must still return a matching record.
func TestReadGenerated(t *testing.T) {
	for name, tree := range map[string]golden.Tree{
		"10-clean-intact": golden.Before, "06-transactions-all-decided": golden.Dir0, "11-legacy-v1": golden.Dir0,
	} {
		t.Run(name, func(t *testing.T) {
			base, dir := offlinetest.Load(t, golden.Load(t, name), tree)
			whole := readEverything(t, vfs.Overlay(base), dir, nil)
			offlinetest.EachChange(t, base, dir, 10, 64, func(fsys vfs.FS, file, what string, _ []byte) {
				got := readEverything(t, fsys, dir, whole.times)
				if !strings.HasSuffix(file, ".log") && got.text != whole.text {
					t.Errorf("%s, %s: other answers: %s", file, what, offlinetest.FirstDifference(got.text, whole.text))
				}
			})
		})
	}
}

// everything holds the results of all operations.
type everything struct {
	text  string
	times []int64 // of the records
}

// readEverything runs every reading operation. It looks up times or, if times is nil, the records' timestamps.
func readEverything(t *testing.T, fsys vfs.FS, dir string, times []int64) everything {
	t.Helper()
	at, cfg, out := offlinetest.Target(t, fsys, dir), commitlog.DefaultConfig(), everything{times: times}
	check := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	_, err := inspect.List(fsys, at, cfg, inspect.ListOptions{Scan: true})
	check("list", err)
	for _, committed := range []bool{false, true} {
		var b bytes.Buffer
		err := inspect.Cat(fsys, at, cfg, inspect.CatOptions{Committed: committed}, func(r inspect.Record) error {
			fmt.Fprintf(&b, "%+v\n", r)
			if times == nil && !committed && r.Timestamp >= 0 {
				out.times = append(out.times, r.Timestamp, r.Timestamp+1)
			}
			return nil
		})
		if committed && times != nil && strings.Contains(fmt.Sprint(err), "the outcome of the transaction") {
			fmt.Fprintln(&b, err) // a difference, unless a log is corrupt
		} else {
			check("cat", err)
		}
		out.text += offlinetest.Hash(b.Bytes()) + "\n"
	}
	for i, ts := range out.times {
		if i%23 == 0 || i == len(out.times)-1 {
			f, err := inspect.Find(fsys, at, cfg, inspect.Query{Time: &ts}, i%2 == 0)
			check("find", err)
			out.found(t, f)
			if f.Record != nil && f.Record.Timestamp < ts {
				t.Errorf("time %d is answered by %+v", ts, f.Record)
			}
		}
	}
	f, err := inspect.Find(fsys, at, cfg, inspect.Query{Max: true}, false)
	check("find the largest", err)
	out.found(t, f)
	for offset := f.Start; offset < f.End; offset += 41 {
		f, err := inspect.Find(fsys, at, cfg, inspect.Query{Offset: &offset}, true)
		check("find an offset", err)
		out.found(t, f)
	}
	var txns bytes.Buffer
	_, err = inspect.Transactions(fsys, at, nil, func(x inspect.Transaction) error {
		fmt.Fprintf(&txns, "%+v\n", x)
		return nil
	})
	check("transactions", err)
	out.text += offlinetest.Hash(txns.Bytes()) + "\n"
	s := offlinetest.Settings(t, fsys, nil)
	check("report", htmlreport.Write(context.Background(), fsys, []target.Target{at}, htmlreport.Options{
		Settings: s, Zone: time.UTC, Now: time.UnixMilli(1_796_000_000_000),
	}, new(bytes.Buffer)))
	copied, err := export.Segments(fsys, at, cfg, inspect.CatOptions{}, "/out", time.UnixMilli(1_796_000_000_000))
	check("export", err)
	for _, f := range offlinetest.Verify(t, fsys, copied.Dir) {
		if f.Kind == verify.BadChecksum || f.Kind == verify.BadBatch || strings.Contains(string(f.Kind), "index") {
			t.Errorf("the exported directory: %s", offlinetest.Texts([]verify.Finding{f}))
		}
	}
	return out
}

func (e *everything) found(t *testing.T, f *inspect.FindResult) {
	t.Helper()
	if (f.Record != nil) != (f.Type == "found") {
		t.Errorf("%s with %+v", f.Type, f.Record)
	}
	e.text += f.Type
	if f.Record != nil {
		e.text += fmt.Sprintf(" %d %d", f.Record.Offset, f.Record.Timestamp)
	}
	e.text += "\n"
}
