package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// TestCorruptionAgainstModel corrupts batches at random between clean shutdowns and kills. Whatever it hits, no offset
// is given out twice, all other records are served, and Kafka's recovery would leave them.
func TestCorruptionAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &corruptionModel{testLog: newTestLog(t, smallConfig()), bad: map[int64]bool{},
			badLength: map[int64]bool{}}
		m.cfg.SegmentBytes = rapid.Int32Range(200, 2000).Draw(t, "segment.bytes")
		m.cfg.FlushMessages = rapid.SampledFrom([]int64{1, 3, 1 << 62}).Draw(t, "flush.messages")
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(m.open())
		defer func() { _ = m.log.Abandon() }()
		t.Repeat(map[string]func(*rapid.T){
			"append": func(*rapid.T) {
				_, err := m.append(record.None, -1, []row{{ts: t0 + int64(len(m.acked)), value: "v"}})
				must(err)
			},
			"roll":       func(*rapid.T) { must(m.log.Roll()) },
			"checkpoint": func(*rapid.T) { m.point = m.log.RecoveryPoint() },
			"restart": func(t *rapid.T) {
				if clean := rapid.Bool().Draw(t, "clean"); clean {
					must(m.close())
				} else {
					m.kill()
				}
				for range rapid.IntRange(0, 3).Draw(t, "damages") {
					must(m.corruptOne(t))
				}
				durable := m.point
				if m.clean {
					durable = m.end
				}
				segments, err := m.baseOffsets()
				must(err)
				must(m.open())
				must(m.afterStart(durable, segments))
			},
			"": func(*rapid.T) { must(m.checkAll()) },
		})
	})
}

// corruptionModel is a log that knows which batches are bad.
type corruptionModel struct {
	*testLog
	bad, badLength map[int64]bool
	end            int64 // of the offsets given out
}

// append checks that the offset is new.
func (m *corruptionModel) append(codec record.Codec, pid int64, rows []row) (AppendInfo, error) {
	info, err := m.testLog.append(codec, pid, rows)
	if err == nil && info.BaseOffset != m.end {
		return info, fmt.Errorf("offset %d was given out, %d was to come", info.BaseOffset, m.end)
	}
	m.end = info.LastOffset + 1
	return info, err
}

// corruptOne changes a byte of a batch, and takes the seals away: a sealed segment is not read again for long.
func (m *corruptionModel) corruptOne(t *rapid.T) error {
	if len(m.acked) == 0 {
		return nil
	}
	offset := rapid.SampledFrom(m.acked).Draw(t, "bad").offset
	at := rapid.SampledFrom([]int64{8, 10, 11, 16, 20, 24, 26, record.HeaderSize}).Draw(t, "byte")
	if m.bad[offset] {
		return nil
	}
	m.bad[offset] = true
	m.badLength[offset] = at < 12
	segments, err := m.baseOffsets()
	if err != nil {
		return err
	}
	for _, base := range segments {
		name := filepath.Join(testDir, layout.FileName(base, layout.Log))
		data, err := vfs.ReadFile(m.mem, name)
		if err != nil {
			return err
		}
		if pos := positionOf(data, offset); pos >= 0 {
			data[int64(pos)+at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			if err := vfs.WriteFileAtomic(m.mem, name, data); err != nil {
				return err
			}
		}
	}
	if err := m.mem.Remove(filepath.Join(testDir, verification.File)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// baseOffsets lists the segments of a log that is not open, in order.
func (m *corruptionModel) baseOffsets() (bases []int64, err error) {
	entries, err := m.mem.ReadDir(testDir)
	for _, e := range entries {
		if base, _, ok := layout.ParseFile(e.Name()); ok && e.Name() == layout.FileName(base, layout.Log) {
			bases = append(bases, base)
		}
	}
	return bases, err
}

// positionOf finds the intact batch of an offset; −1 when there is none.
func positionOf(data []byte, offset int64) int {
	for pos := range data {
		h, entry, _, err := record.NextEntry(data[pos:])
		if err == nil && h.Magic == 2 && h.BaseOffset == offset && record.ValidCRC(entry) {
			return pos
		}
	}
	return -1
}

// afterStart checks the end of the log. Only after a kill may it be lower, where bad batches at the end were not
// durable: they may never have been whole. segments has the base offsets from before the start.
func (m *corruptionModel) afterStart(durable int64, segments []int64) error {
	end := m.log.EndOffset()
	if end > m.end || end < durable {
		return fmt.Errorf("the log ends at %d; offsets were given out up to %d, durable up to %d", end, m.end, durable)
	}
	looksTorn := m.looksTorn(end, segments)
	for offset := end; offset < m.end; offset++ {
		if !m.bad[offset] && !(looksTorn && m.isInCutFile(offset)) {
			return fmt.Errorf("the log ends at %d, and the good record at %d is lost", end, offset)
		}
		delete(m.bad, offset)
	}
	m.truncated(end)
	m.end = end
	m.point = m.log.RecoveryPoint() // as written when all logs are loaded
	return nil
}

// isInCutFile reports whether recovery has saved the intact batch of an offset.
func (m *corruptionModel) isInCutFile(offset int64) bool {
	return slices.ContainsFunc(must.Value(m.mem.ReadDir(testDir)), func(e fs.DirEntry) bool {
		return strings.HasPrefix(e.Name(), "cut-") &&
			positionOf(must.Value(vfs.ReadFile(m.mem, filepath.Join(testDir, e.Name()))), offset) >= 0
	})
}

// looksTorn reports whether the batch at an offset has a corrupt length and is followed only by bad batches in its
// segment. Nothing then shows where it ends.
func (m *corruptionModel) looksTorn(offset int64, segments []int64) bool {
	segmentEnd := m.end
	if i, _ := slices.BinarySearch(segments, offset+1); i < len(segments) {
		segmentEnd = segments[i]
	}
	for later := offset; later < segmentEnd; later++ {
		if !m.bad[later] {
			return false
		}
	}
	return m.badLength[offset] && offset+1 < segmentEnd
}

// checkAll reads everything, and asks what Kafka's recovery would leave if the broker was killed now.
func (m *corruptionModel) checkAll() error {
	got, err := m.readAround()
	if err != nil {
		return err
	}
	want := slices.DeleteFunc(slices.Clone(m.acked), func(r row) bool { return m.bad[r.offset] })
	if !slices.Equal(got, want) {
		return fmt.Errorf("records:\n got  %v\n want %v", got, want)
	}
	kept, err := kafkaLeaves(m.testLog, m.point)
	if err != nil {
		return err
	}
	for _, r := range want {
		if !slices.Contains(kept, r.offset) {
			return fmt.Errorf("Kafka's recovery from %d leaves %v, without %d", m.point, kept, r.offset)
		}
	}
	return nil
}
