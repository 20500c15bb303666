package copytopic

import (
	"bufio"
	"encoding/gob"
	"errors"
	"io"
	"os"
)

// maxSpoolBytes limits the temporary file. A larger selection is read twice.
const maxSpoolBytes = 512 << 20

var errSpoolFull = errors.New("the temporary file is full")

// spool keeps the batches of a survey in a temporary file, until they are written, because retention or compaction
// may remove them from the source meanwhile. The zero value is empty.
type spool struct {
	file    *os.File
	encoder *gob.Encoder
	batches int
	bytes   int
}

type spooledBatch struct {
	Partition           int32
	First, End, Records int64
	Offsets             []int64
	Data                []byte
}

// add is not buffered, so that a full disk shows before the first record is written.
func (s *spool) add(id int32, b batch) (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "tidemark-replay-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil { // no records stay behind, even if the process is killed
			return err
		}
		s.encoder = gob.NewEncoder(s.file)
	}
	s.batches++
	s.bytes += len(b.data) + 8*len(b.offsets)
	if s.bytes > maxSpoolBytes {
		return errSpoolFull
	}
	return s.encoder.Encode(spooledBatch{id, b.first, b.end, b.records, b.offsets, b.data})
}

func (s *spool) each(visit func(id int32, b batch) error) error {
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	decoder := gob.NewDecoder(bufio.NewReader(s.file))
	for range s.batches {
		var b spooledBatch
		if err := decoder.Decode(&b); err != nil {
			return err
		}
		if err := visit(b.Partition, batch{span{b.First, b.End, b.Records}, b.Data, b.Offsets}); err != nil {
			return err
		}
	}
	return nil
}

func (s *spool) close() {
	if s != nil && s.file != nil {
		_ = s.file.Close() // its content is no longer needed
	}
}
