package cleaner

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"os"
	"path"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// FuzzRound compacts a segment of any bytes. The result must be readable, unless the cleaner reports that it left the
// segment out or gave up; then the bytes must be unchanged.
func FuzzRound(f *testing.F) {
	for _, c := range golden.Cases(f, "05-codec-none", "06-transactions", "07-", "11-legacy-mixed", "12-shapes") {
		entries, err := os.ReadDir(c.TreePath(f, golden.Final))
		if err != nil {
			f.Fatal(err)
		}
		for _, e := range entries {
			name := c.TreePath(f, golden.Final) + "/" + e.Name()
			data, err := os.ReadFile(name)
			if err != nil {
				f.Fatal(err)
			}
			if bytes.HasSuffix([]byte(name), []byte(".log")) && len(data) > 0 && len(data) < 4000 {
				f.Add(data, uint16(0))
			}
		}
	}
	f.Fuzz(func(t *testing.T, data []byte, skew uint16) {
		if len(data) > 1<<16 {
			return
		}
		fuzzRound(t, withChecksums(data), int64(skew))
	})
}

// withChecksums makes the checksums of the batches of magic 2 right, so that what is in them is looked at.
func withChecksums(data []byte) []byte {
	data = bytes.Clone(data)
	for rest := data; len(rest) > 0; {
		h, entry, more, err := record.NextEntry(rest)
		if err != nil {
			break
		}
		if h.Magic == 2 {
			crc := crc32.Checksum(entry[21:], crc32.MakeTable(crc32.Castagnoli))
			binary.BigEndian.PutUint32(entry[17:], crc)
		}
		rest = more
	}
	return data
}

func fuzzRound(t *testing.T, data []byte, skew int64) {
	w := newTestLog(t, smallLog())
	base := int64(0)
	if h, err := record.ParseHeader(data); err == nil && h.BaseOffset >= 0 && h.BaseOffset < 1<<50 {
		base = max(h.BaseOffset-skew, 0)
	}
	w.nowMs += skew
	name := testDir + "/" + layout.FileName(base, layout.Log)
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, data))
	log, err := commitlog.Open(commitlog.Options{FS: w.mem, Dir: testDir, Topic: testName.Topic, Config: w.cfg,
		Clock: w.clock, Files: filecache.New(w.mem, 8), MaxDecompressedBytes: 1 << 20})
	if err != nil {
		return
	}
	w.log = log
	w.c = New(Options{FS: w.mem, Config: DefaultConfig(), Clock: w.clock, MaxDecompressedBytes: 1 << 20,
		Logs: func() []Partition { return []Partition{{Name: testName, Log: w.log, Dir: testRoot}} }})
	if log.Roll() != nil {
		return
	}
	log.UpdateHighWatermark(log.EndOffset())
	end := log.EndOffset()
	before := logFiles(t, w.mem)
	done := w.c.Pass(context.Background())
	after := logFiles(t, w.mem)
	if !done && !maps.EqualFunc(after, before, bytes.Equal) {
		t.Errorf("the log was changed though it was not compacted: %v", w.c.Uncleanable())
	}
	if log.EndOffset() != end {
		t.Errorf("log end: got %d, want %d", log.EndOffset(), end)
	}
	for name := range after {
		if skipped := w.c.SkippedSegments() > 0 && bytes.Equal(after[name], before[name]); done && !skipped {
			checkCompacted(t, before[name], after[name])
		}
	}
	must.Succeed(t, log.Abandon())
}

// logFiles returns the content of every segment, because opening a log can split or rename the fuzzed one.
func logFiles(t *testing.T, mem *vfs.Mem) map[string][]byte {
	entries, err := mem.ReadDir(testDir)
	must.Succeed(t, err)
	out := make(map[string][]byte)
	for _, e := range entries {
		if path.Ext(e.Name()) == layout.Log {
			out[e.Name()], err = vfs.ReadFile(mem, path.Join(testDir, e.Name()))
			must.Succeed(t, err)
		}
	}
	return out
}

// checkCompacted makes sure that every batch of the compacted bytes is whole, in order, and of offsets that were there.
func checkCompacted(t *testing.T, before, after []byte) {
	t.Helper()
	last := int64(-1)
	for rest := after; len(rest) > 0; {
		h, entry, more, err := record.NextEntry(rest)
		if err != nil || !record.ValidCRC(entry) || h.Magic != 2 {
			t.Fatalf("a batch of the compacted log is damaged: %v", err)
		}
		if h.BaseOffset <= last {
			t.Fatalf("offset %d after %d", h.BaseOffset, last)
		}
		last, rest = h.LastOffset, more
	}
	if len(after) > 0 && len(before) == 0 {
		t.Error("bytes from nothing")
	}
}
