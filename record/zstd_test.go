package record

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"testing"
)

func TestZstdCompressesDataWithoutRepetitions(t *testing.T) {
	random := make([]byte, 3<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	text := base64.StdEncoding.AppendEncode(nil, random)
	got, err := AppendCompressed(nil, Zstd, 0, text)
	if err != nil || len(got) > len(text)*4/5 {
		t.Errorf("%d bytes of base64 became %d: %v", len(text), len(got), err)
	}
}

func TestIteratorThatStopsEarlyDecompressesLittle(t *testing.T) {
	const records, size = 1000, 1000
	o := DefaultBuilderOptions()
	o.Codec = Zstd
	b := NewBuilder(o)
	for i := range records {
		if err := b.Append(int64(i), nil, bytes.Repeat([]byte{byte(i)}, size), nil); err != nil {
			t.Fatal(err)
		}
	}
	it, err := NewIterator(b.Bytes(), IterOptions{StopsEarly: true})
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for ; it.Next(); n++ {
		if r := it.Record(); r.Timestamp != int64(n) || !bytes.Equal(r.Value, bytes.Repeat([]byte{byte(n)}, size)) {
			t.Fatalf("record %d is wrong", n)
		}
		if done := it.body.bound - it.body.left; done > int64(n*size+2*zstdBlock) {
			t.Fatalf("%d bytes were decompressed for record %d", done, n)
		}
	}
	if n != records || it.Err() != nil {
		t.Errorf("got %d records: %v", n, it.Err())
	}
}
