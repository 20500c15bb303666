package record

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/pierrec/lz4/v4"
)

// messageSet returns uncompressed messages with the given values, from offset 0.
func messageSet(magic int8, values [][]byte) (set []byte) {
	for i, value := range values {
		set = appendMessage(set, magic, int64(i), 1, 0, nil, value)
	}
	return set
}

// checkValues reads an entry with each kind of options.
func checkValues(t *testing.T, entry []byte, values [][]byte) {
	t.Helper()
	memory := &waits{t: t, bound: 1 << 30}
	for _, o := range []IterOptions{{}, {SkipKV: true}, {Memory: memory}, {Memory: memory, Strict: true, SkipKV: true}} {
		var it Iterator
		n := 0
		for _ = it.Reset(entry, o); it.Next(); n++ {
			r := it.Record()
			if r.Offset != int64(n) || r.ValueSize != len(values[n]) || !o.SkipKV && !bytes.Equal(r.Value, values[n]) {
				t.Fatalf("%+v: record %d differs", o, n)
			}
		}
		if it.Err() != nil || n != len(values) || memory.held != 0 {
			t.Fatalf("%+v: %d of %d records, %d bytes held: %v", o, n, len(values), memory.held, it.Err())
		}
	}
}

func TestLargeCompressedMessageSet(t *testing.T) {
	for magic := range int8(2) {
		for codec := Gzip; codec <= LZ4; codec++ {
			for _, size := range []int{minMemory / 2, minMemory, 3 * minMemory} {
				t.Run(fmt.Sprintf("magic=%d/%v/%d", magic, codec, size), func(t *testing.T) {
					values := [][]byte{jsonLines(100), jsonLines(size), jsonLines(200)}
					checkValues(t, wrapper(t, magic, 2, 1, codec, 0, messageSet(magic, values)), values)
				})
			}
		}
	}
}

// The start of the large message is buffered together with the small one, although it lies within one block.
func TestLargeMessageAfterOneThatSpansBlocks(t *testing.T) {
	values := [][]byte{{1}, make([]byte, 2*ordinaryRecord), jsonLines(200)}
	set := messageSet(1, values)
	var body bytes.Buffer
	w := lz4.NewWriter(&body)
	for _, block := range [][]byte{set[:10], set[10 : len(set)-10], set[len(set)-10:]} {
		if _, err := w.Write(block); errors.Join(err, w.Flush()) != nil {
			t.Fatal("cannot compress")
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	checkValues(t, appendMessage(nil, 1, 2, 1, int8(LZ4), nil, body.Bytes()), values)
}
