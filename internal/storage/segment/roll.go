package segment

// RollParams describes the batches of an append, and the limits that apply to it.
type RollParams struct {
	SizeBytes    int64 // total size of the batches
	MaxTimestamp int64 // largest timestamp of the batches, in ms
	LastOffset   int64
	SegmentBytes int64
	SegmentMs    int64
	NowMs        int64
}

// ShouldRoll reports whether the batches must go into a new segment.
//
// Unlike in Kafka, a corrupt segment always rolls, because a later recovery by Kafka would delete whatever was appended
// after the corruption.
func (w *Writer) ShouldRoll(r RollParams) (bool, error) {
	size, err := w.Size()
	if err != nil {
		return false, err
	}
	if size > r.SegmentBytes-r.SizeBytes || !w.CanHold(r.LastOffset) {
		return true, nil
	}
	if size > 0 {
		waited, err := w.ageMs(r) // this may find the corruption
		if err != nil || w.Corrupt() || waited > r.SegmentMs-w.cfg.JitterMs {
			return true, err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.files()
	if full, err := f.offsets.IsFull(); full || err != nil {
		return full, err
	}
	return f.times.IsFull()
}

// ageMs returns the age of the segment in record time or, if its first batch has no timestamp, by the clock.
func (w *Writer) ageMs(r RollParams) (int64, error) {
	first, err := w.firstTimestamp()
	if err != nil {
		return 0, err
	}
	if first >= 0 {
		return r.MaxTimestamp - first, nil
	}
	return r.NowMs - w.tail.Load().createdMs, nil
}

// firstTimestamp returns the largest timestamp of the first good batch, or -1.
func (w *Writer) firstTimestamp() (int64, error) {
	if w.firstTsKnown {
		return w.firstTs, nil
	}
	size, err := w.Size()
	if err != nil || size == 0 {
		return -1, err
	}
	sc := w.scan(0, size, scanOptions{skipCorruption: true})
	defer sc.close()
	if !sc.next() {
		return -1, sc.ioErr()
	}
	w.firstTs = sc.Header().MaxTimestamp
	w.firstTsKnown = true
	return w.firstTs, nil
}

// FirstBatchTimestamp returns the largest timestamp of the first batch, or -1 if the log does not begin with a batch
// that has one. Any goroutine may call it.
func (s *Segment) FirstBatchTimestamp() (int64, error) {
	size, err := s.Size()
	if err != nil || size == 0 {
		return -1, err
	}
	h, ok, err := s.headerAt(0, size)
	if !ok {
		return -1, err
	}
	return h.MaxTimestamp, nil
}
