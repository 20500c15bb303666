package catalog

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"reflect"
	"slices"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/tier"
	"tidemark/test/harness/must"
)

var sample = Catalog{Partition: orders, LeaderEpoch: 4, WrittenMs: 1_800_000_000_000, StartOffset: 3, Partitions: 6,
	Epochs: history(0, 3, 4, 15), Configs: map[string]string{"retention.ms": "-1", "remote.storage.enable": "true"},
	Segments: []tier.Segment{
		{Partition: orders, ID: kafka.UUID{1}, EndOffset: 9, SizeBytes: 1 << 30, MaxTimestamp: 1_700_000_000_000,
			Epochs: history(0, 0), NoAborts: true, State: tier.CopyFinished, BrokerID: 1001, EventTimestamp: 5},
		{Partition: orders, ID: kafka.UUID{2}, StartOffset: 7, EndOffset: 1 << 40, SizeBytes: 70, MaxTimestamp: -1,
			Epochs: history(0, 7, 4, 15), State: tier.CopyFinished, Custom: []byte{0}},
	}}

// Buckets outlive releases, so the bytes of version 1 are kept.
func TestVersion1(t *testing.T) {
	data := encode(sample, "kafka/")
	stored, err := os.ReadFile("testdata/1.catalog")
	must.Succeed(t, err)
	got, err := decode(stored, "kafka/")
	if err != nil || !reflect.DeepEqual(*got, sample) || !slices.Equal(data, stored) {
		t.Errorf("got %+v, %v; wrote %x", got, err, data)
	}
	for i := range data {
		changed := slices.Clone(data)
		changed[i] ^= 0x10
		for _, bad := range [][]byte{changed, data[:i]} {
			if _, err := decode(bad, "kafka/"); err == nil {
				t.Errorf("damage at byte %d goes unnoticed", i)
			}
		}
	}
}

// FuzzDecode gives its input the right checksum.
func FuzzDecode(f *testing.F) {
	data := encode(sample, "")
	body := data[:len(data)-crc32.Size]
	for i := len(magic); i < len(body); i++ {
		f.Add(slices.Concat(body[:i], []byte{0xff, 0xff, 0xff, 0xff, 0x07}, body[i+1:]))
		f.Add(slices.Concat(body[:i], []byte{body[i] + 1}, body[i+1:]))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		c, err := decode(binary.BigEndian.AppendUint32(slices.Clone(body), crc32.Checksum(body, castagnoli)), "")
		if c != nil && len(c.Segments) > len(body)/minSegmentBytes {
			t.Fatalf("%d bytes claim %d segments", len(body), len(c.Segments))
		}
		if err != nil {
			return
		}
		if again, err := decode(encode(*c, ""), ""); err != nil || len(again.Segments) != len(c.Segments) {
			t.Fatalf("what was accepted cannot be written again: %v", err)
		}
	})
}
