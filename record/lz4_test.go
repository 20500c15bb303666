package record

import (
	"bytes"
	"errors"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func lz4Frame(t testing.TB, plain []byte, maxBlock lz4.BlockSize) []byte {
	var frame bytes.Buffer
	w := lz4.NewWriter(&frame)
	err := w.Apply(lz4.BlockSizeOption(maxBlock))
	if _, written := w.Write(plain); errors.Join(err, written, w.Close()) != nil {
		t.Fatal("cannot compress")
	}
	return frame.Bytes()
}

func TestLZ4BufferFollowsTheContent(t *testing.T) {
	for _, size := range []int{16 << 10, lz4BlockSize, lz4BlockSize + 1, 4*lz4BlockSize + 5, 4 << 20} {
		for _, plain := range [][]byte{jsonLines(size), make([]byte, size)} {
			var l ledger
			got, err := appendDecompressed(nil, LZ4, 2, lz4Frame(t, plain, lz4.Block4Mb), IterOptions{Strict: true, Memory: &l})
			if err != nil || !bytes.Equal(got, plain) || l.acquired > int64(2*size+2*minMemory) {
				t.Errorf("got %d of %d bytes and acquired %d: %v", len(got), size, l.acquired, err)
			}
		}
	}
}

// The estimate is too low if the rest of a block compresses better than its start, or if a later block is larger.
func TestLZ4BlockAboveItsEstimate(t *testing.T) {
	values := [][]byte{jsonLines(20_000), jsonLines(20_001), make([]byte, 500_000), jsonLines(100)}
	b := NewBuilder(DefaultBuilderOptions())
	for _, value := range values {
		if err := b.Append(0, nil, value, nil); err != nil {
			t.Fatal(err)
		}
	}
	plain := b.Bytes()[HeaderSize:]
	b.o.Codec = LZ4
	for _, firstBlock := range []int{len(plain), 1000, 30_000, 50_000} {
		batch := bytes.NewBuffer(make([]byte, HeaderSize))
		w := lz4.NewWriter(batch)
		_, first := w.Write(plain[:firstBlock])
		flushed := w.Flush()
		if _, second := w.Write(plain[firstBlock:]); errors.Join(first, flushed, second, w.Close()) != nil {
			t.Fatal("cannot compress")
		}
		b.putHeader(batch.Bytes(), 0)
		for _, skip := range []bool{false, true} {
			var it Iterator
			memory, n := &waits{t: t, bound: 1 << 30}, 0
			for _ = it.Reset(batch.Bytes(), IterOptions{SkipKV: skip, Strict: true, Memory: memory}); it.Next(); n++ {
				if r := it.Record(); r.ValueSize != len(values[n]) || !skip && !bytes.Equal(r.Value, values[n]) {
					t.Errorf("first block of %d: record %d differs", firstBlock, n)
				}
			}
			if it.Err() != nil || n != len(values) || memory.held != 0 || memory.most < 500_000 {
				t.Errorf("first block of %d: %d records, %+v, %v", firstBlock, n, memory, it.Err())
			}
		}
	}
}

func TestLZ4BlockEnds(t *testing.T) {
	text, out := jsonLines(300), make([]byte, 2000)
	for _, match := range []int{4, 5, 6, 7, 18, 19, 20, 273, 274, 275, 600} {
		for _, offset := range []int{1, 3, 4, 255, 256, 300} {
			for literals := -1; literals < 15; literals++ { // -1 omits the last token too
				block := append([]byte{0xf0 | byte(min(match-4, 15)), 255, 30}, text...)
				block = append(block, byte(offset), byte(offset>>8))
				for rest := match - 19; rest >= 0; rest -= 255 {
					block = append(block, byte(min(rest, 255)))
				}
				if literals >= 0 {
					block = append(append(block, byte(literals<<4)), text[:literals]...)
				}
				n, err := lz4.UncompressBlock(block, out)
				for spare := range 5 {
					want := literals >= 5 && match+literals+spare >= 12
					if got := err == nil && validLZ4BlockEnd(block, out[:n], spare); got != want {
						t.Errorf("match of %d at %d, %d literals, %d spare: %v, %v", match, offset, literals, spare, got, err)
					}
				}
			}
		}
	}
}
