package batchlog

import (
	"errors"
	"iter"
	"sync"

	"tidemark/record"
)

// Batch is a complete batch in memory, with a valid checksum.
type Batch struct {
	record.Header
	Bytes []byte
}

// Split yields the batches in the result of a read or fetch. It omits an incomplete batch at the end, with which the
// next fetch begins. Corruption ends the iteration with a *record.CorruptError.
func Split(data []byte) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		for rest := data; ; {
			h, entry, after, err := record.NextEntry(rest)
			if err == nil && !record.ValidCRC(entry) {
				err = &record.CorruptError{Pos: -1, Offset: h.BaseOffset, Reason: WrongChecksum}
			}
			if errors.Is(err, record.ErrShort) || !yield(Batch{h, entry}, err) || err != nil {
				return
			}
			rest = after
		}
	}
}

var iterators = sync.Pool{New: func() any { return new(record.Iterator) }}

// Records decodes a batch. Each record is valid until the next one. An error from [record.Iterator] ends the iteration.
func Records(batch []byte, o record.IterOptions) iter.Seq2[*record.Record, error] {
	// A function this small is inlined, so the caller's loop allocates nothing.
	return func(yield func(*record.Record, error) bool) { yieldRecords(batch, o, yield) }
}

func yieldRecords(batch []byte, o record.IterOptions, yield func(*record.Record, error) bool) {
	it := iterators.Get().(*record.Iterator)
	defer iterators.Put(it)
	defer it.Close()
	for err := it.Reset(batch, o); err == nil && it.Next(); {
		if !yield(it.Record(), nil) {
			return
		}
	}
	if err := it.Err(); err != nil {
		yield(nil, err)
	}
}
