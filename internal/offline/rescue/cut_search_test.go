package rescue

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

const searchedBatches = 3000 // in each segment

// threeSegments writes batches of one record and 1 KiB, with a hundred keys in turn. change may replace a segment.
func threeSegments(t *testing.T, change func(i int, log []byte) []byte) (d disk, size int64) {
	d = disk{fs: vfs.NewMem(), dirs: []string{"/t-0"}}
	check(t, d.fs.MkdirAll("/t-0", 0o755))
	for i := range 3 {
		var log []byte
		for n := range searchedBatches {
			o := record.DefaultBuilderOptions()
			o.BaseOffset = int64(i*searchedBatches + n)
			b := record.NewBuilder(o)
			check(t, b.Append(o.BaseOffset, fmt.Appendf(nil, "key-%d", n%100), make([]byte, 950), nil))
			log = append(log, b.Bytes()...)
		}
		size += int64(len(log))
		check(t, vfs.WriteFileAtomic(d.fs, "/t-0/"+layout.FileName(int64(i*searchedBatches), layout.Log), change(i, log)))
	}
	return d, size
}

func TestDryRunOfCutReadsTheLogOnce(t *testing.T) {
	d, size := threeSegments(t, func(_ int, log []byte) []byte { return log })
	reads := &offlinetest.LogReads{FS: d.fs}
	d = d.on(reads)
	var offsets []int64
	var actions []string
	o := d.options(t)
	o.Apply, o.Report = false, func(v any) {
		if r, ok := v.(RemovedRecord); ok {
			offsets = append(offsets, r.Offset)
		} else if a, ok := v.(Action); ok && a.WriteBytes > 0 {
			actions = append(actions, a.What)
		}
	}
	_, err := cut(CutOptions{Keys: [][]byte{[]byte("key-7")}, NoBroker: true})(d, o)
	check(t, err)
	var want []int64
	for offset := int64(7); offset < 3*searchedBatches; offset += 100 {
		want = append(want, offset)
	}
	same(t, "offsets", want, offsets)
	same(t, "actions", slices.Repeat([]string{"remove 30 of its records"}, 3), actions)
	if reads.Bytes.Load() > size+size/50 || reads.Calls.Load() > size>>16 {
		t.Errorf("%d bytes in %d calls for a log of %d", reads.Bytes.Load(), reads.Calls.Load(), size)
	}
}

func TestCutRejectsCorruptionOnlyInItsSegments(t *testing.T) {
	for name, spoil := range map[string]func(log []byte) []byte{
		"flipped bit":    func(log []byte) []byte { log[len(log)/2] ^= 1; return log },
		"torn tail":      func(log []byte) []byte { return log[:len(log)-1] },
		"garbage at end": func(log []byte) []byte { return append(log, "key-7"...) },
		"only garbage":   func([]byte) []byte { return bytes.Repeat([]byte("key-7"), 100) },
	} {
		for segment := 1; segment < 3; segment++ {
			t.Run(fmt.Sprint(name, " ", segment), func(t *testing.T) {
				d, _ := threeSegments(t, func(i int, log []byte) []byte {
					if i == segment {
						return spoil(log)
					}
					return log
				})
				inside, other := int64(segment*searchedBatches), int64((3-segment)*searchedBatches)
				d.refuses(t, cut(CutOptions{Keys: [][]byte{[]byte("key-7")}, NoBroker: true}), "log repair first")
				d.refuses(t, cut(CutOptions{Offsets: [][2]int64{{inside, inside}}, NoBroker: true}), "log repair first")
				d.apply(t, cut(CutOptions{Offsets: [][2]int64{{1, 1}, {other, other}}, NoBroker: true}))
			})
		}
	}
}
