package segment

import (
	"encoding/binary"
	"math"
	"testing"

	"tidemark/test/harness/must"
)

func overwrite(t testing.TB, s *Segment, pos int64, b []byte) {
	t.Helper()
	if _, err := s.files().log.WriteAt(b, pos); err != nil {
		t.Fatal(err)
	}
}

// The batches around destroyed bytes are still found, and the offsets between them are reported as lost.
func TestCorruptionIsSkipped(t *testing.T) {
	for name, c := range map[string]struct {
		pos      int64
		bytes    []byte
		from, to int64 // lost
	}{
		"a length":                 {pos: 8*200 + 8, bytes: []byte{0x7f}, from: 116, to: 118},
		"a magic":                  {pos: 8*200 + 16, bytes: []byte{77}, from: 116, to: 118},
		"zeros over 3 batches":     {pos: 8*200 + 100, bytes: make([]byte, 350), from: 116, to: 122},
		"the first batch":          {pos: 0, bytes: make([]byte, 30), from: 100, to: 102},
		"the last batch":           {pos: 39*200 + 10, bytes: make([]byte, 30), from: 178, to: math.MaxInt64},
		"more than the read-ahead": {pos: 1000, bytes: make([]byte, 5000), from: 110, to: 160},
	} {
		t.Run(name, func(t *testing.T) {
			s := unsealed(t, 40)
			overwrite(t, s, c.pos, c.bytes)
			for offset := int64(100); offset < 180; offset++ {
				at, ok, err := s.Find(offset, 8000)
				lost := offset >= c.from && offset < c.to
				if lost != (err != nil) || !lost && (!ok || at.BaseOffset > offset || at.LastOffset < offset) {
					t.Fatalf("offset %d: %+v %v %v", offset, at, ok, err)
				}
			}
			list := s.Corruption()
			if len(list) != 1 || list[0].From != c.from || list[0].To != c.to {
				t.Errorf("%+v, want the offsets [%d, %d)", list, c.from, c.to)
			}
			if n := s.env.Metrics.Corruptions.Load(); n != 1 {
				t.Errorf("reported %d times", n)
			}
		})
	}
}

// Headers do not reveal a wrong checksum. Verify does, and ends the range there.
func TestVerifyFindsFlippedBits(t *testing.T) {
	s := unsealed(t, 40)
	if size, err := s.Size(); err != nil || size != 8000 {
		t.Fatal(size, err)
	}
	overwrite(t, s, 10*200+150, []byte{1})
	for _, c := range []struct{ pos, upTo, want int64 }{
		{0, 700, 700}, {1000, 2600, 2000}, {2200, 3000, 3000}, {0, 8000, 2000}, {2200, 8000, 8000},
	} {
		got, err := s.verify(c.pos, c.upTo, 8000)
		if err != nil || got != c.want {
			t.Errorf("from %d up to %d: %d, %v, want %d", c.pos, c.upTo, got, err, c.want)
		}
	}
	if _, _, err := s.Find(121, 8000); err == nil {
		t.Error("a batch with a wrong checksum is found")
	}
}

// Whichever scan meets a wrong base offset first, and wherever it begins, it blames that batch alone.
func TestWrongBaseOffsetIsBlamedOnItsBatch(t *testing.T) {
	const batches, size = 12, 12 * 200
	for hurt := int64(1); hurt < batches-1; hurt++ {
		for _, by := range []int64{-3, -1, 1, 5, 1 << 20} {
			for first := hurt - 1; first <= hurt; first++ {
				for _, o := range []scanOptions{{skipCorruption: true}, {gaps: true, skipCorruption: true}} {
					if by < 0 && first == hurt {
						continue // the scan sees no batch that contradicts it
					}
					s, from := unsealed(t, batches), 100+2*hurt
					overwrite(t, s, hurt*200, binary.BigEndian.AppendUint64(nil, uint64(from+by)))
					sc := s.scan(first*200, size, o)
					sc.readTo(size)
					must.Succeed(t, sc.ioErr())
					sc.close()
					list := s.Corruption()
					if len(list) != 1 || list[0] != (Corruption{hurt * 200, hurt*200 + 200, from, from + 2, list[0].Err}) {
						t.Errorf("batch %d off by %d, scan from batch %d, gaps %v: %+v", hurt, by, first, o.gaps, list)
					}
				}
			}
		}
	}
}
