package record

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func jsonLines(size int) (text []byte) {
	for rng := rand.New(rand.NewPCG(1, uint64(size))); len(text) < size; {
		text = fmt.Appendf(text, `{"order":%d,"customer":"c-%d","state":"paid"}`, rng.Uint32(), rng.IntN(1000))
	}
	return text[:size]
}

// lz4WithChecksum returns a frame with a content size and checksum, and blocks of the given size.
func lz4WithChecksum(t testing.TB, plain []byte, blockSize int) []byte {
	var frame bytes.Buffer
	w := lz4.NewWriter(&frame)
	err := w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(true), lz4.SizeOption(uint64(len(plain))))
	for ; len(plain) > 0; plain = plain[min(blockSize, len(plain)):] {
		_, written := w.Write(plain[:min(blockSize, len(plain))])
		err = errors.Join(err, written, w.Flush())
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return frame.Bytes()
}

func TestStrictAcceptsValidData(t *testing.T) {
	for _, size := range []int{1, 4, 13, 16, 17, 40, 300, lz4BlockSize, 2*lz4BlockSize + 3} {
		for _, plain := range [][]byte{jsonLines(size), make([]byte, size)} {
			check := func(codec Codec, body []byte) {
				t.Helper()
				got, err := appendDecompressed(nil, codec, 2, body, IterOptions{Strict: true})
				if err != nil || !bytes.Equal(got, plain) {
					t.Errorf("%v: got %d of %d bytes: %v", codec, len(got), size, err)
				}
			}
			check(LZ4, lz4WithChecksum(t, plain, size))
			check(LZ4, lz4WithChecksum(t, plain, size/7+1))
			for codec := Gzip; codec <= Zstd; codec++ {
				for level := range 2 {
					body, err := AppendCompressed(nil, codec, level, plain)
					if err != nil {
						t.Fatal(err)
					}
					check(codec, body)
				}
			}
		}
	}
}

func TestLZ4MatchNearTheEndOfTheBuffer(t *testing.T) {
	block := []byte("\x10a\x01\x00\x50bcdef") // the match starts 9 bytes before the end
	if out := []byte("aaaaabcdef"); validLZ4BlockEnd(block, out, 2) || !validLZ4BlockEnd(block, out, 3) {
		t.Error("the block needs exactly 3 spare bytes")
	}
}

func BenchmarkStrict(b *testing.B) {
	plain := jsonLines(16 << 10)
	run := func(name string, codec Codec, body []byte) {
		for _, strict := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/strict=%v", name, strict), func(b *testing.B) {
				for out := make([]byte, 0, len(plain)); b.Loop(); {
					if _, err := appendDecompressed(out, codec, 2, body, IterOptions{Strict: strict}); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
	run("lz4 with checksum", LZ4, lz4WithChecksum(b, plain, len(plain)))
	for _, codec := range []Codec{Snappy, LZ4} {
		body, _ := AppendCompressed(nil, codec, 0, plain) // decoding reports a failure
		run(codec.String(), codec, body)
	}
}
