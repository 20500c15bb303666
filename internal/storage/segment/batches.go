package segment

// Batches calls fn for every batch before the position end, starting with the one that holds or follows the given
// offset. It skips corruption, and stops at the first error from fn.
func (s *Segment) Batches(from, end int64, fn BatchFunc) error {
	return s.batches(from, end, scanOptions{skipCorruption: true}, fn)
}

// VerifiedBatches is like [Segment.Batches], but verifies each batch first. Use it to derive state that is kept.
func (s *Segment) VerifiedBatches(from, end int64, fn BatchFunc) error {
	return s.batches(from, end, scanOptions{checksums: true, gaps: true, skipCorruption: true}, fn)
}

func (s *Segment) batches(from, end int64, o scanOptions, fn BatchFunc) error {
	sc, err := s.seek(from, end, o)
	if err != nil {
		return err
	}
	defer sc.close()
	var release func() // nil unless fn has loaded the batch
	load := func() ([]byte, error) {
		if release == nil {
			release = sc.reserve()
		}
		return sc.Batch()
	}
	visit := func() error {
		defer func() {
			if release != nil {
				release()
			}
			release = nil
		}()
		return fn(sc.Header(), load)
	}
	for sc.advanceTo(from) {
		if err := visit(); err != nil {
			return err
		}
	}
	return sc.ioErr()
}
