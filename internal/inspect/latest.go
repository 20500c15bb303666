package inspect

import (
	"path/filepath"

	"tidemark/internal/metadata"
	"tidemark/internal/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// history holds how topics came about, as far back as the metadata log goes.
type history struct {
	made   map[metadata.UUID]int64 // when, ms
	names  map[string]int          // how many topics had the name
	latest map[metadata.UUID]bool  // made last, with no other change after them
	end    int64                   // time of the last batch, ms
}

const (
	// justMadeMs is how long before the end of the metadata log a topic may have been made without its folders: a broker
	// that was killed then did not come to them.
	justMadeMs = 1000
	// checkpointsMs is how old checkpoints may be in the directory of a killed broker, which writes them each minute.
	checkpointsMs = 120_000
)

// justMade reports whether the broker may have been killed before it made the folders of a topic.
func (h *history) justMade(id metadata.UUID) bool {
	return h.latest[id] && h.end-h.made[id] <= justMadeMs
}

// replacedTopic reports whether a topic took the place of another of its name so late that the checkpoints of a killed
// broker may speak of the one before.
func (h *history) replacedTopic(t *metadata.Topic) bool {
	made, known := h.made[t.ID]
	return known && h.names[t.Name] > 1 && h.end-made <= checkpointsMs
}

// readHistory reads the metadata log in a folder. What cannot be read is passed over.
func readHistory(fsys vfs.FS, dir string) *history {
	h := &history{made: make(map[metadata.UUID]int64), names: make(map[string]int), latest: make(map[metadata.UUID]bool)}
	f, err := readFolder(fsys, dir)
	if err != nil {
		return h
	}
	for _, base := range f.logs {
		_ = headersOf(fsys, filepath.Join(dir, segment.Name(base, segment.LogSuffix)), h.batch)
	}
	return h
}

func (h *history) batch(b record.Header, entry func() ([]byte, error)) error {
	h.end = b.MaxTimestamp
	if b.IsControl() {
		return nil
	}
	data, err := entry()
	if err != nil {
		return err
	}
	it, err := record.NewIterator(data, record.IterOptions{})
	if err != nil {
		return err
	}
	defer it.Close()
	for it.Next() {
		rec, err := metadata.DecodeRecord(it.Record().Value)
		if err != nil {
			clear(h.latest) // of a newer Kafka: some other change
			continue
		}
		switch body := rec.Body.(type) {
		case *metadata.TopicRecord:
			h.made[body.TopicID], h.latest[body.TopicID] = b.MaxTimestamp, true
			h.names[body.Name]++
		case *metadata.PartitionRecord:
			if _, known := h.made[body.TopicID]; !known || !h.latest[body.TopicID] { // added to the topic
				h.made[body.TopicID], h.latest[body.TopicID] = b.MaxTimestamp, true
			}
		case *metadata.ConfigRecord, *metadata.NoOpRecord:
		default:
			clear(h.latest)
		}
	}
	return it.Err()
}
