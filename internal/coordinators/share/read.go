package share

// Batch describes one batch of the log.
type Batch struct {
	First, Last int64
	// Aborted is set if the group must not see the records, because their transaction was aborted.
	Aborted bool
}

// BatchReader yields the batches of the log from an offset on. An acquisition takes only as many as it needs.
type BatchReader struct {
	Offset int64                // as returned by Partition.Next
	Next   func() (Batch, bool) // returns false after the last batch

	batches []Batch
	ended   bool
}

// reach reads batches until they cover offset, and returns offset. If they end earlier, it returns their last offset,
// or -1 if there are none.
func (r *BatchReader) reach(offset int64) int64 {
	for !r.ended && r.last() < offset {
		if b, ok := r.Next(); ok {
			r.batches = append(r.batches, b)
		} else {
			r.ended = true
		}
	}
	return min(offset, r.last())
}

// reaches reports whether there is a batch at or after offset.
func (r *BatchReader) reaches(offset int64) bool { return r.reach(offset) == offset }

func (r *BatchReader) last() int64 {
	if len(r.batches) == 0 {
		return -1
	}
	return r.batches[len(r.batches)-1].Last
}

// roundUp is like reach, but moves an offset inside a batch to the end of that batch.
func (r *BatchReader) roundUp(offset int64) int64 {
	offset = r.reach(offset)
	for i := len(r.batches) - 1; i >= 0 && r.batches[i].Last >= offset; i-- {
		if r.batches[i].First <= offset {
			return r.batches[i].Last
		}
	}
	return offset
}
