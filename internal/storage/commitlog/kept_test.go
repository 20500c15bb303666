package commitlog

import (
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// TestCutBytesAreIntact truncates a torn batch that ends in zeros, as every record without headers does, with and
// without preallocated space after it. Once repaired and copied back, the batch must be served again.
func TestCutBytesAreIntact(t *testing.T) {
	for _, zeros := range []int64{0, 1 << 20} {
		w := newTestLog(t, smallConfig())
		must.Succeed(t, w.open())
		for i := range int64(3) {
			_, err := w.append(record.None, -1, []row{{ts: t0 + i, value: "v"}})
			must.Succeed(t, err)
		}
		w.kill()
		name := filepath.Join(testDir, layout.FileName(0, layout.Log))
		log, err := vfs.ReadFile(w.mem, name)
		must.Succeed(t, err)
		from := len(log) / 3 * 2
		log[from+record.HeaderSize] ^= 1
		log = append(log, make([]byte, zeros)...)
		must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, log))
		must.Succeed(t, w.open())
		if end := w.log.EndOffset(); end != 2 {
			t.Fatalf("the log ends at %d", end)
		}
		w.kill()
		kept := keptBytes(t, w)
		if kept != string(log[from:]) {
			t.Fatalf("%d zeros behind: %d bytes kept of %d", zeros, len(kept), len(log)-from)
		}
		mended := append(log[:from:from], kept[:len(kept)-int(zeros)]...)
		mended[from+record.HeaderSize] ^= 1
		must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, mended))
		must.Succeed(t, w.open())
		must.Succeed(t, w.check())
		must.Succeed(t, w.log.Abandon())
	}
}

// keptBytes is the content of the one cut file.
func keptBytes(t *testing.T, w *testLog) string {
	t.Helper()
	var out []string
	for name, content := range files(t, w.mem, testDir) {
		if strings.HasPrefix(name, "cut-") {
			out = append(out, content)
		}
	}
	if len(out) != 1 {
		t.Fatalf("%d cut files", len(out))
	}
	return out[0]
}

// TestBytesAreKeptOnce has a crash between keeping bytes and truncating them: the next startup finds them kept. Half a
// copy goes.
func TestBytesAreKeptOnce(t *testing.T) {
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	_, err := w.append(record.None, -1, []row{{ts: t0, value: "v"}})
	must.Succeed(t, err)
	w.kill()
	name := filepath.Join(testDir, layout.FileName(0, layout.Log))
	log, err := vfs.ReadFile(w.mem, name)
	must.Succeed(t, err)
	cut := filepath.Join(testDir, segment.CutName(0, int64(len(log))))
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, append(log, "half"...)))
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, cut, []byte("half")))
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, cut+segment.TemporarySuffix, []byte("ha")))
	must.Succeed(t, w.open())
	if kept := keptBytes(t, w); kept != "half" {
		t.Errorf("kept %q", kept)
	}
	w.kill()
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, append(log, "hard"...)))
	must.Succeed(t, w.open())
	found := files(t, w.mem, testDir)
	if a, b := found[filepath.Base(cut)], found[filepath.Base(cut)+".1"]; a != "half" || b != "hard" {
		t.Errorf("kept %q and %q", a, b)
	}
	must.Succeed(t, w.log.Abandon())
}

// TestEmptiedLogHasItsIndexes lets retention empty a log. A clean shutdown leaves the index files that Kafka leaves,
// for a start that misses one complains and reads the log.
func TestEmptiedLogHasItsIndexes(t *testing.T) {
	w := newTestLog(t, smallConfig())
	w.cfg.RetentionMs = 60000
	must.Succeed(t, w.open())
	_, err := w.append(record.None, -1, []row{{ts: t0 - 600000}})
	must.Succeed(t, err)
	_, err = w.log.DeleteOldSegments(w.clock())
	must.Succeed(t, err)
	w.tick()
	must.Succeed(t, w.close())
	for range 2 {
		found := files(t, w.mem, testDir)
		for _, suffix := range []string{layout.Log, layout.OffsetIndex, layout.TimeIndex} {
			if content, ok := found[layout.FileName(1, suffix)]; !ok || len(content) > 0 {
				t.Errorf("%s: there %v, %d bytes", suffix, ok, len(content))
			}
		}
		must.Succeed(t, w.open())
		must.Succeed(t, w.close())
	}
}
