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
			var r lz4Reader
			err := r.reset(lz4Frame(t, plain, lz4.Block4Mb), 2, true)
			got, failed := r.next(int64(len(plain)))
			if err = errors.Join(err, failed); err != nil || !bytes.Equal(got, plain) || cap(r.buf) > 5*size {
				t.Errorf("got %d of %d bytes in a buffer of %d: %v", len(got), size, cap(r.buf), err)
			}
		}
	}
}

// Java declares blocks of 64 KiB, and the Go library 4 MiB by default. Both should cost the same.
func BenchmarkLZ4DeclaredBlockSize(b *testing.B) {
	for name, maxBlock := range map[string]lz4.BlockSize{"64KiB": lz4.Block64Kb, "4MiB": lz4.Block4Mb} {
		b.Run(name, func(b *testing.B) {
			var r lz4Reader
			frame := lz4Frame(b, jsonLines(48<<10), maxBlock)
			for b.Loop() {
				err := r.reset(frame, 2, true)
				if _, failed := r.next(lz4BlockSize); err != nil || failed != nil {
					b.Fatal(err, failed)
				}
			}
		})
	}
}
