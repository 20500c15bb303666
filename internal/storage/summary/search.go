package summary

import (
	"io"
	"sync"
)

// Query selects the records with a timestamp in [Earliest, Latest] and an offset of at least From.
type Query struct{ Earliest, Latest, From int64 }

// Matches reports whether a record is selected.
func (q Query) Matches(offset, timestamp int64) bool {
	return q.Earliest <= timestamp && timestamp <= q.Latest && offset >= q.From
}

func (q Query) touches(b, next block) bool {
	return b.largest >= q.Earliest && b.smallest <= q.Latest && next.offset > q.From
}

// Block tells where a block lies. For the last block, End and To are math.MaxInt64.
type Block struct {
	Pos, End int64 // its batches begin in [Pos, End)
	From, To int64 // and have offsets in [From, To)
}

var buffers = sync.Pool{New: func() any { return new([pageSize]byte) }}

// Search calls each for the blocks that can hold a record of q, in the order of the log, until it returns false. An
// error means that a page could not be read or has changed. The blocks before it were right, but the summary is
// useless from then on.
func (s *Summary) Search(file io.ReaderAt, q Query, each func(Block) bool) error {
	buffer := buffers.Get().(*[pageSize]byte)
	defer buffers.Put(buffer)
	for p := s.nextPage(q, 0); ; p = s.nextPage(q, p.number+1) {
		content, err := p.load(file, buffer[:])
		if err != nil {
			return err
		}
		for i := range content.len() {
			b, next := content.at(i), p.after
			if i+1 < content.len() {
				next = content.at(i + 1)
			}
			if q.touches(b, next) && !each(between(b, next)) {
				return nil
			}
		}
		if p.last {
			if q.touches(p.after, beyond) {
				each(between(p.after, beyond))
			}
			return nil
		}
	}
}

func between(b, next block) Block {
	return Block{Pos: b.pos, End: next.pos, From: b.offset, To: next.offset}
}

// nextPage returns the first full page from number i on that q touches, or else the tail.
func (s *Summary) nextPage(q Query, i int) page {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; i < len(s.directory); i++ {
		if e := &s.directory[i]; e.largest >= q.Earliest && q.touches(e.block, s.firstOf(i+1)) {
			break
		}
	}
	return s.page(i)
}

// page is what a search needs to read a page without the lock.
type page struct {
	number  int
	last    bool  // it is the tail, and after is the open block
	after   block // begins where the page ends
	inFile  bool  // and has the checksum sum
	sum     uint32
	content blocks // if it is not in the file
}

// page returns page i, or the tail if there are not that many. The caller holds mu.
func (s *Summary) page(i int) page {
	if i >= len(s.directory) {
		return page{number: i, last: true, after: s.open, content: s.tail}
	}
	p := page{number: i, after: s.firstOf(i + 1), inFile: i < s.written(), sum: s.directory[i].sum}
	if !p.inFile {
		p.content = s.unwritten[i-s.written()]
	}
	return p
}
