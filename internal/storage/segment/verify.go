package segment

import "tidemark/internal/storage/format/batchlog"

// verify checks the batches that begin in [pos, upTo), and records any corruption. It returns upTo, or the start of the
// first corruption. A batch must begin at pos, and no batch may reach past end.
func (s *Segment) verify(pos, upTo, end int64) (int64, error) {
	sc := s.scan(pos, end, scanOptions{checksums: true, gaps: true, skipCorruption: true})
	defer sc.close()
	sc.readTo(upTo)
	if err := sc.ioErr(); err != nil {
		return pos, err
	}
	return s.knownCorruption().goodUntil(pos, upTo), nil
}

// checksumOK verifies the checksum of the scanner's batch, unless the batch is fresh.
func (s *Segment) checksumOK(sc *scanner) (bool, error) {
	if s.Fresh(sc.Pos()) {
		return true, nil
	}
	if sc.Header().SizeBytes <= readOnceBytes {
		if _, err := sc.Batch(); batchlog.IgnoreCorruption(err) != nil { // ValidCRC below detects corruption
			return false, err
		}
	}
	return sc.Scanner().ValidCRC()
}

// readOnceBytes is the size up to which a batch stays in memory between its checksum and its decoding. A larger one,
// which needs a raised max.message.bytes, is read twice in pieces.
const readOnceBytes = 2 << 20
