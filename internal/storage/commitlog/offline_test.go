package commitlog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

// unsealedLogs returns logs without seals. Their timestamps rise, go back within a segment, or have an outlier in the
// middle or at the end of the first segment.
func unsealedLogs(t *testing.T) map[string]*testLog {
	logs := make(map[string]*testLog)
	for name, times := range map[string][]int64{
		"rising":         {0, 10, 20, 1000, 1010, 1020, 2000, 2010, 2020, 3000, 3010},
		"back within":    {0, 20, 10, 1000, 1020, 1010, 2020, 2010, 2000, 3000, 3010},
		"outlier inside": {0, 90_000, 20, 1000, 1010, 1020, 2000, 2010, 2020, 3000, 3010},
		"outlier last":   {0, 10, 90_000, 1000, 1010, 1020, 2000, 2010, 2020, 3000, 3010},
		"all the same":   {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0},
	} {
		cfg := smallConfig()
		cfg.IndexIntervalBytes, cfg.SegmentBytes = 0, 1<<20
		w := newTestLog(t, cfg)
		must.Succeed(t, w.open())
		for i, ms := range times {
			if i > 0 && i%3 == 0 {
				must.Succeed(t, w.log.Roll())
			}
			_, err := w.append(record.None, -1, []row{{ts: t0 + ms, value: "v"}})
			must.Succeed(t, err)
		}
		must.Succeed(t, w.close())
		must.Succeed(t, w.mem.Remove(testDir+"/"+verification.File))
		logs[name] = w
	}
	return logs
}

// TestOfflineLookup looks up every time with intact and with corrupt time indexes: one flipped bit of any byte, entries
// cut off, zeros, no file, in one segment and in all of them. The result is always that of the log.
func TestOfflineLookup(t *testing.T) {
	corruptions := map[string]func(b []byte) []byte{
		"none": func(b []byte) []byte { return b },
		"gone": func([]byte) []byte { return nil },
		"torn": func(b []byte) []byte { return b[:len(b)-5] },
		"zero": func(b []byte) []byte { return make([]byte, len(b)) },
		"less": func(b []byte) []byte { return b[:max(len(b)-12, 0)] },
		"one":  func(b []byte) []byte { return b[:min(len(b), 12)] },
		"more": func(b []byte) []byte { return append(bytes.Clone(b), b[len(b)-12:]...) },
		"tail": func(b []byte) []byte { return append(bytes.Clone(b), make([]byte, 24)...) },
		"fits": func(b []byte) []byte { // between the segments around it
			b = bytes.Clone(b)
			if n := len(b) - 12; n >= 12 {
				binary.BigEndian.PutUint64(b[n:], binary.BigEndian.Uint64(b[n-12:])+1)
			}
			return b
		},
	}
	step := trial.Count(1, 17)
	for at := 0; at < 36; at += step {
		corruptions[fmt.Sprintf("bit flip in byte %d", at)] = func(b []byte) []byte {
			b = bytes.Clone(b)
			if at < len(b) {
				b[at] ^= 1 << (at % 3)
			}
			return b
		}
	}
	logs := unsealedLogs(t)
	for _, name := range trial.Sample(2, slices.Sorted(maps.Keys(logs))) {
		w := logs[name]
		indexes := files(t, w.mem, testDir)
		for file := range indexes {
			if !strings.HasSuffix(file, layout.TimeIndex) {
				delete(indexes, file)
			}
		}
		for corruption, change := range corruptions {
			for file, content := range indexes {
				must.Succeed(t, corruptFile(w.mem, file, change([]byte(content))))
				must.Succeed(t, w.checkOfflineLookup(name, corruption, file))
				must.Succeed(t, corruptFile(w.mem, file, []byte(content)))
			}
			for file, content := range indexes {
				must.Succeed(t, corruptFile(w.mem, file, change([]byte(content))))
			}
			must.Succeed(t, w.checkOfflineLookup(name, corruption, "all"))
			for file, content := range indexes {
				must.Succeed(t, corruptFile(w.mem, file, []byte(content)))
			}
		}
	}
}

func corruptFile(fsys vfs.FS, file string, content []byte) error {
	if content == nil {
		return fsys.Remove(testDir + "/" + file)
	}
	return vfs.WriteFileAtomic(fsys, testDir+"/"+file, content)
}

// checkOfflineLookup looks each time up in a log of its own.
func (w *testLog) checkOfflineLookup(what ...string) error {
	for i, r := range append(slices.Clone(w.acked), row{ts: 0}, row{ts: 1 << 60}) {
		ts := r.ts + int64(i%2)
		l, err := OpenReader(Options{FS: w.mem, Dir: testDir, Topic: "t", Config: w.cfg})
		if err != nil {
			return err
		}
		if err := logview.LoadMaxTimestampsBefore(l.Listing(), ts); err != nil {
			return err
		}
		found, ok, err := l.OffsetForTime(ts, l.EndOffset(), nil)
		if err != nil {
			return err
		}
		want := slices.IndexFunc(w.acked, func(r row) bool { return r.ts >= ts })
		if ok != (want >= 0) || ok && found.Offset != w.acked[want].offset {
			return fmt.Errorf("%q: look up %d: %v %+v, records %v", what, ts-t0, ok, found, w.acked)
		}
		if err := l.Close(); err != nil {
			return err
		}
	}
	return nil
}
