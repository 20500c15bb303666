package index

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/test/golden"
	"tidemark/vfs"
)

// section holds the output of Kafka's dump tool for one file.
type section struct {
	name  string // below the case's directory
	lines []string
}

func sections(text string) (out []section) {
	for _, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		if name, ok := strings.CutPrefix(line, "Dumping "); ok {
			out = append(out, section{name: name})
		} else if len(out) > 0 {
			out[len(out)-1].lines = append(out[len(out)-1].lines, line)
		}
	}
	return out
}

func goldenOptions(t *testing.T, name string) Options {
	t.Helper()
	base, err := strconv.ParseInt(strings.SplitN(filepath.Base(name), ".", 2)[0], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return Options{Files: filecache.New(vfs.OS(), 3), Pages: NewCache(1 << 16), Name: name, BaseOffset: base,
		MaxSizeBytes: 10 << 20, ReadOnly: true}
}

// Every golden index has the entries that Kafka's dump tool printed.
func TestGoldenDumps(t *testing.T) {
	kinds := map[string]func(Options) ([]string, error){
		"dump-index.txt":     dumpOffsets,
		"dump-timeindex.txt": dumpTimes,
		"dump-txnindex.txt":  dumpTxns,
	}
	for kind, dump := range kinds {
		files := 0
		for _, c := range golden.Cases(t) {
			if _, ok := c.Expect(kind); !ok || c.Info.SameAs[kind] != "" {
				continue
			}
			for _, s := range sections(c.ExpectText(t, kind)) {
				files++
				got, err := dump(goldenOptions(t, filepath.Join(c.Path, s.name)))
				if err != nil {
					t.Errorf("%s: %v", s.name, err)
				} else if want := withoutRemarks(s.lines); !samePrintout(got, want) {
					t.Errorf("%s:\ngot  %q\nwant %q", s.name, got, want)
				}
			}
		}
		if files < 50 {
			t.Errorf("%s: only %d files were compared", kind, files)
		}
	}
}

// withoutRemarks keeps the entries, and drops the tool's remarks about the log and about its own failures.
func withoutRemarks(lines []string) (out []string) {
	for _, l := range lines {
		if strings.HasPrefix(l, "offset: ") || strings.HasPrefix(l, "timestamp: ") || strings.HasPrefix(l, "version: ") {
			out = append(out, l)
		}
	}
	return out
}

// samePrintout compares only as far as the tool printed, because it stops at an entry of zeros or when it fails.
func samePrintout(got, want []string) bool {
	return len(got) >= len(want) && fmt.Sprint(got[:len(want)]) == fmt.Sprint(want)
}

func dumpOffsets(o Options) (out []string, err error) {
	x := OpenOffsetIndex(o)
	n, err := x.Len()
	for i := 0; i < n && err == nil; i++ {
		var e OffsetEntry
		e, err = x.Entry(i)
		out = append(out, fmt.Sprintf("offset: %d position: %d", e.Offset, e.Pos))
	}
	return out, err
}

func dumpTimes(o Options) (out []string, err error) {
	x := OpenTimeIndex(o)
	n, err := x.Len()
	for i := 0; i < n && err == nil; i++ {
		var e TimeEntry
		e, err = x.Entry(i)
		out = append(out, fmt.Sprintf("timestamp: %d offset: %d", e.Timestamp, e.Offset))
	}
	return out, err
}

func dumpTxns(o Options) (out []string, err error) {
	txns, err := OpenTxnIndex(o).All()
	for _, a := range txns {
		out = append(out, fmt.Sprintf("version: 0 producerId: %d firstOffset: %d lastOffset: %d lastStableOffset: %d",
			a.ProducerID, a.FirstOffset, a.LastOffset, a.LastStableOffset))
	}
	return out, err
}

// goldenFiles lists the files of one suffix that Kafka left after a clean shutdown.
func goldenFiles(t *testing.T, suffix string) (out []string) {
	t.Helper()
	err := filepath.WalkDir(golden.Dir(), func(p string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasSuffix(p, suffix) && !strings.Contains(p, "dir-before") {
			out = append(out, p)
		}
		return err
	})
	if err != nil || len(out) < 20 {
		t.Fatalf("%d files *%s in %s: %v", len(out), suffix, golden.Dir(), err)
	}
	return out
}

// Appending the entries of a Kafka index to a new index and trimming it gives the same bytes.
func TestGoldenBytes(t *testing.T) {
	for _, name := range goldenFiles(t, "index") {
		if corruptedOnPurpose(name) {
			continue
		}
		read := goldenOptions(t, name)
		write := read
		write.Name = filepath.Join(t.TempDir(), filepath.Base(name))
		write.ReadOnly = false
		var err error
		switch filepath.Ext(name) {
		case ".index":
			err = copyOffsets(OpenOffsetIndex(write), OpenOffsetIndex(read))
		case ".timeindex":
			err = copyTimes(OpenTimeIndex(write), OpenTimeIndex(read))
		case ".txnindex":
			err = copyTxns(OpenTxnIndex(write), OpenTxnIndex(read))
		}
		want, err1 := os.ReadFile(name)
		if len(bytes.Trim(want, "\x00")) == 0 {
			// Kafka never wrote to this file: it is empty, its topic was deleted while in use, or its segment came
			// without an index.
			if len(want) > 0 && kindOf(err) != ZeroFilled {
				t.Errorf("%s is all zeros, but: %v", name, err)
			}
			continue
		}
		got, err2 := os.ReadFile(write.Name)
		if err != nil || err1 != nil || err2 != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %v %v %v\ngot  %x\nwant %x", name, err, err1, err2, got, want)
		}
	}
}

// corruptedOnPurpose identifies indexes that stayed corrupt, because Kafka checks no index after a clean shutdown or
// below the recovery point.
func corruptedOnPurpose(name string) bool {
	for _, c := range []string{"10-clean-index", "10-clean-txnindex", "10-clean-timeindex", "10-crash-index-",
		"10-crash-timeindex-", "10-crash-txnindex-"} {
		if strings.Contains(name, c) {
			return true
		}
	}
	return false
}

func kindOf(err error) CorruptKind {
	var corrupt *CorruptError
	if errors.As(err, &corrupt) {
		return corrupt.Kind
	}
	return 0
}

// Check finds faults in indexes that Kafka accepted.
func TestGoldenCorruption(t *testing.T) {
	for corrupt, want := range map[string]CorruptKind{
		"10-crash-index-garbage-8/00000000000000000078.index":           OutOfRange,
		"10-crash-index-garbage-5/00000000000000000078.index":           Torn,
		"10-crash-index-zero-filled/00000000000000000078.index":         ZeroFilled,
		"10-crash-timeindex-garbage-7/00000000000000000078.timeindex":   Torn,
		"10-crash-timeindex-zero-filled/00000000000000000078.timeindex": ZeroFilled,
		"10-crash-timeindex-backwards/00000000000000000078.timeindex":   NotIncreasing,
		"10-crash-txnindex-truncated/00000000000000000000.txnindex":     Torn,
	} {
		dir, file := filepath.Split(corrupt)
		name := filepath.Join(golden.Load(t, filepath.Clean(dir)).TreePath(t, golden.Before), file)
		o := goldenOptions(t, name)
		var err error
		switch filepath.Ext(name) {
		case ".index":
			err = OpenOffsetIndex(o).Check(CheckOptions{})
		case ".timeindex":
			err = OpenTimeIndex(o).Check(CheckOptions{})
		case ".txnindex":
			err = OpenTxnIndex(o).Check()
		}
		if kindOf(err) != want {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
}

func copyOffsets(to, from *OffsetIndex) error {
	n, err := from.Len()
	if err != nil {
		return err
	}
	if err := from.Check(CheckOptions{}); err != nil {
		return err
	}
	for i := range n {
		e, err := from.Entry(i)
		if err != nil {
			return err
		}
		if err := to.Append(e.Offset, e.Pos); err != nil {
			return err
		}
	}
	return to.Trim()
}

func copyTimes(to, from *TimeIndex) error {
	n, err := from.Len()
	if err != nil {
		return err
	}
	if err := from.Check(CheckOptions{}); err != nil {
		return err
	}
	for i := range n {
		e, err := from.Entry(i)
		if err != nil {
			return err
		}
		if ok, err := to.Append(e.Timestamp, e.Offset, i == n-1); err != nil || !ok {
			return fmt.Errorf("append %v: %v %w", e, ok, err)
		}
	}
	return to.Trim()
}

func copyTxns(to, from *TxnIndex) error {
	txns, err := from.All()
	if err != nil {
		return err
	}
	if err := from.Check(); err != nil {
		return err
	}
	for _, a := range txns {
		if err := to.Append(a); err != nil {
			return err
		}
	}
	return nil
}
