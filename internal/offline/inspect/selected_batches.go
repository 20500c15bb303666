package inspect

import (
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// SelectBatches is like [CatDecoded], but passes on the stored batches with the offsets of their selected records. The
// offsets are nil if a whole batch is selected without being decoded. A large batch may be visited several times, with
// ascending offsets. The arguments are valid only during the call. o must have no limit and no window.
func SelectBatches(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	visit func(batch []byte, offsets []int64) error) error {
	c := &catSink{o: o, target: t, visit: func(found *match) error { return visit(found.text, found.offsets) }}
	return c.search(fsys, cfg, &filter{registry: registry, keepsBatches: true})
}

// selectsWhole reports whether the header shows that all records of a batch are selected.
func (f *filter) selectsWhole(h *record.Header) bool {
	return f.whole.From <= h.BaseOffset && h.LastOffset < f.whole.To && h.Count > 0
}

// keepBatch adds a match for the current batch. Its bytes do not count as growth, because a new part would have to copy
// them again.
func (m *matches) keepBatch() {
	start := len(m.text)
	m.text = append(m.text, m.entry...)
	m.keep(match{text: m.text[start:], info: LineInfo{Offset: m.batch.BaseOffset}}, 0)
	m.batchMatch = len(m.found) - 1
}

func (m *matches) keepOffset(offset int64) {
	if m.batchMatch < 0 {
		m.keepBatch()
	}
	found := &m.found[m.batchMatch]
	found.offsets = append(found.offsets, offset)
	m.grown += 8
}
