package inspect

import (
	"cmp"
	"fmt"
	"sync"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/record"
	"tidemark/vfs"
)

// abortFinder tells the workers of a scan which transactional batches in a partition's files are aborted. It reads
// nothing until it is asked, so a search pays only for its matches.
//
// An outcomeReader cannot go back, whereas the workers are at different offsets. So each query goes to the reader that
// is closest before it. Each worker moves forward, so there are never more readers than workers.
type abortFinder struct {
	fs     vfs.FS
	target target.Target

	mu      sync.Mutex
	listing *rawlog.Listing
	readers []positionedReader // by descending offset
	err     error
}

type positionedReader struct {
	*outcomeReader
	offset int64 // of the last query
}

func (f *abortFinder) isAborted(h *record.Header) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	reader, err := f.readerFor(h.BaseOffset)
	outcome := batchUnstable
	if err == nil {
		outcome, err = reader.outcome(*h)
	}
	f.err = cmp.Or(f.err, err)
	return err == nil && outcome == batchHidden
}

func (f *abortFinder) readerFor(offset int64) (_ *outcomeReader, err error) {
	for i, r := range f.readers {
		if r.offset <= offset {
			f.readers[i].offset = offset
			return r.outcomeReader, nil
		}
	}
	if len(f.readers) == 0 {
		if f.listing, err = rawlog.ListDir(f.fs, f.target.Dir); err != nil {
			return nil, err
		}
	}
	reader := newOutcomeReader(f.fs, f.target, f.listing)
	f.readers = append(f.readers, positionedReader{reader, offset})
	return reader, nil
}

// finish closes the readers and warns if an outcome was unknown. The scan must have ended.
func (f *abortFinder) finish(warn func(text string)) {
	for _, r := range f.readers {
		r.close()
	}
	if f.err != nil {
		warn(fmt.Sprintf("%s: some aborted records may not be marked: %v", f.target.Name(), f.err))
	}
}
