package commitlog

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// readFile returns nil for a missing file.
func (m *lookupModel) readFile(name string) []byte {
	data, err := vfs.ReadFile(m.mem, filepath.Join(testDir, name))
	if !errors.Is(err, fs.ErrNotExist) {
		must.Succeed(m.t, err)
	}
	return data
}

// overwrite changes a file in place, so that those who have it open see the change too. nil removes the file.
func (m *lookupModel) overwrite(name string, data []byte) {
	name = filepath.Join(testDir, name)
	if data == nil {
		must.Succeed(m.t, m.mem.RemoveAll(name))
		return
	}
	f, err := m.mem.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	must.Succeed(m.t, err)
	_, err = f.WriteAt(data, 0)
	must.Succeed(m.t, errors.Join(err, f.Truncate(int64(len(data))), f.Sync(), f.Close()))
}

func (m *lookupModel) flipBit(data []byte) {
	if len(data) > 0 {
		data[m.rng.IntN(len(data))] ^= 1 << m.rng.IntN(8)
	}
}

// corruptFiles does some harm, or none, to the files of a log that is not open.
func (m *lookupModel) corruptFiles() {
	for range pick(m.rng, 0, 0, 1, 1, 3) {
		pick(m.rng, m.corruptSummary, m.corruptSummary, m.corruptIndex, m.corruptIndex, m.corruptBatch, m.removeOwnFiles)()
	}
}

// removeOwnFiles leaves only what Kafka would have written.
func (m *lookupModel) removeOwnFiles() {
	m.t.Log("remove the seals and summaries")
	m.removeSeals()
	for _, s := range m.truth.segments {
		m.overwrite(layout.SummaryName(s.base), nil)
		m.histories.of(s.base).loose = true
	}
}

func (m *lookupModel) removeSeals() {
	m.overwrite(verification.File, nil)
	for _, s := range m.truth.segments {
		m.histories.of(s.base).unclean = true
	}
}

// keepSummaries copies the summaries, which are put back when they are outdated.
func (m *lookupModel) keepSummaries() {
	for _, s := range m.truth.segments {
		if data := m.readFile(layout.SummaryName(s.base)); data != nil {
			m.summaries[s.base] = data
		}
	}
}

// corruptSummary may be called at any time.
func (m *lookupModel) corruptSummary() {
	base := pick(m.rng, m.truth.segments...).base
	data := m.readFile(layout.SummaryName(base))
	how := pick(m.rng, "remove", "cut", "flip", "swap", "outdate", "outdate")
	switch how {
	case "remove":
		data = nil
	case "cut":
		data = data[:m.rng.IntN(len(data)+1)]
	case "flip":
		m.flipBit(data)
	case "swap":
		data = m.readFile(layout.SummaryName(pick(m.rng, m.truth.segments...).base))
	case "outdate":
		data = m.summaries[base]
	}
	m.keepSummaries()
	m.overwrite(layout.SummaryName(base), data)
	h := m.histories.of(base)
	h.unclean, h.loose, h.exempt = true, true, h.exempt+1
	m.t.Logf("%s the summary of %d", how, base)
}

func (m *lookupModel) corruptIndex() {
	base := pick(m.rng, m.truth.segments...).base
	name, entry := layout.FileName(base, layout.TimeIndex), index.TimeEntrySize
	if m.rng.IntN(3) == 0 {
		name, entry = layout.FileName(base, layout.OffsetIndex), index.OffsetEntrySize
	}
	data := m.readFile(name)
	from := m.rng.IntN(len(data)/entry+1) * entry
	how := pick(m.rng, "remove", "cut", "zero", "flip", "thin out", "thin out")
	switch how {
	case "remove":
		data = nil
	case "cut":
		data = data[:m.rng.IntN(len(data)+1)]
	case "zero":
		clear(data[from:])
	case "flip":
		m.flipBit(data)
	case "thin out": // what remains is true and in order
		data = slices.Delete(data, from, from+m.rng.IntN(max((len(data)-from)/entry, 1))*entry)
	}
	m.overwrite(name, data)
	m.histories.of(base).unclean = true
	m.t.Logf("%s %s", how, name)
}

// corruptBatch flips a bit that the checksum or the framing covers, often in a batch that answers many lookups. Like a
// bad disk, it may leave the modification time. The seals go, because a sealed segment is not read again for long.
func (m *lookupModel) corruptBatch() {
	const length, magic, lastOffsetDelta, maxTimestamp = 8, 16, 23, 35
	s := pick(m.rng, m.truth.segments...)
	if len(s.batches) == 0 {
		return
	}
	b := pick(m.rng, s.batches...)
	if m.rng.IntN(2) == 0 {
		b = slices.MaxFunc(s.batches, func(a, b scannedBatch) int { return int(a.largest - b.largest) })
	}
	at := pick(m.rng, length+m.rng.Int64N(4), magic, lastOffsetDelta+m.rng.Int64N(4), maxTimestamp+m.rng.Int64N(8),
		record.HeaderSize+m.rng.Int64N(b.size-record.HeaderSize))
	name := layout.FileName(s.base, layout.Log)
	info, err := m.mem.Stat(filepath.Join(testDir, name))
	must.Succeed(m.t, err)
	data := m.readFile(name)
	m.flipBit(data[b.pos+at:][:1])
	next := b.pos + length + 4 + int64(binary.BigEndian.Uint32(data[b.pos+length:]))
	if slices.ContainsFunc(s.batches, func(o scannedBatch) bool { return o.pos > b.pos && o.pos+o.size == next }) {
		return // lookups can miss this corruption; see package segment
	}
	m.overwrite(name, data)
	if m.rng.IntN(2) == 0 {
		must.Succeed(m.t, m.mem.Chtimes(filepath.Join(testDir, name), info.ModTime()))
	}
	m.removeSeals()
	m.histories.of(s.base).loose = true
	m.did("flip byte %d of the batch with offset %d at position %d of segment %d", at, b.base, b.pos, s.base)
}
