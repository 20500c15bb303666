package api

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// batchOf returns a batch with the offsets first to last, of which compaction has left the first count.
func (w *testBroker) batchOf(codec record.Codec, first, last int64, count int) []byte {
	o := record.DefaultBuilderOptions()
	o.Codec, o.BaseOffset, o.LeaderEpoch = codec, first, 2
	b := record.NewBuilder(o)
	for i := range count {
		w.must(b.Append(baseTime, nil, fmt.Appendf(nil, "%050d", i), nil))
	}
	w.must(b.SetLastOffset(last))
	return b.Bytes()
}

func markerAt(offset int64) []byte {
	return must.Value(record.EndTxnMarker(record.BuilderOptions{BaseOffset: offset, LeaderEpoch: 2, ProducerID: 7},
		baseTime, record.EndTxn{}))
}

// inEachTier appends segments to two partitions from offset 30 on, followed by a marker. It runs a test while they are
// local, and again when they are only remote.
func (w *tiered) inEachTier(segments [][]byte, test func(tier string)) {
	for p := range int32(2) {
		log := must.Value(w.partition(p).Leading()).Log
		for _, batches := range segments {
			must.Value(log.AppendAsFollower(batches))
			w.must(log.Roll())
		}
		must.Value(w.partition(p).Append(markerAt(0),
			replica.AppendOptions{Origin: commitlog.OriginCoordinator, LeaderEpoch: replica.NoEpoch}))
	}
	test("local")
	w.offload(0, true)
	w.offload(1, true)
	w.change(func(s *replica.TierSettings) { s.Readers = 1 })
	test("remote")
}

func oldFetch(version int16, offset int64, limit int32, partitions ...int32) *kmsg.FetchRequest {
	r := longPoll(offset, partitions...)
	r.Version = version
	for i := range partitions {
		r.Topics[0].Partitions[i].PartitionMaxBytes = limit
	}
	return r
}

func TestOldFetchOfABatchAboveItsLimit(t *testing.T) {
	inTiers(t, 2, func(t *testing.T, w *tiered) {
		segments := [][]byte{w.batchOf(record.None, 30, 129, 100), w.batchOf(record.Gzip, 130, 229, 100)}
		w.inEachTier(segments, func(tier string) {
			for version := range int16(boundedFetch) {
				when, three := fmt.Sprint(tier, " v", version), fetched{from: 70, to: 73}
				w.expectFetch(when, oldFetch(version, 70, 260, 0, 1), 0, three, three)
				for _, offset := range []int64{70, 130} {
					response := w.expectFetch(when, oldFetch(version, offset, 40, 0, 1), 0, fetched{}, fetched{})
					for _, p := range response.Topics[0].Partitions {
						if len(p.RecordBatches) != 40 {
							t.Errorf("%s, offset %d: %d bytes, want a partial message", when, offset, len(p.RecordBatches))
						}
					}
				}
			}
		})
	})
}

func TestOldFetchSkipsBatchesWithoutMessages(t *testing.T) {
	inTiers(t, 2, func(_ *testing.T, w *tiered) {
		empty := record.EmptyBatch(record.Batch(w.batchOf(record.None, 42, 43, 1)).Header())
		segments := [][]byte{w.batchOf(record.Gzip, 30, 34, 1), w.batchOf(record.None, 35, 39, 1),
			slices.Concat(markerAt(40), markerAt(41), empty), slices.Concat(markerAt(47), w.batchOf(record.None, 48, 48, 1))}
		w.inEachTier(segments, func(tier string) {
			for version := range int16(batchFetch) {
				for _, limit := range []int32{100, 1 << 20} {
					when := fmt.Sprintf("%s v%d, limit %d", tier, version, limit)
					w.expectFetch(when, oldFetch(version, 31, limit, 0), 0, fetched{from: 35, to: 36})
					for _, offset := range span(36, 49) {
						w.expectFetch(when, oldFetch(version, offset, limit, 0), 0, fetched{from: 48, to: 49})
					}
				}
			}
			if tier == "local" {
				w.expectFetch("a long poll at the last marker", oldFetch(0, 49, 100, 0), 10*time.Second, fetched{})
			}
		})
	})
}

func TestOldFetchGetsTheMessagesBeforeZstd(t *testing.T) {
	w := newTestBroker(t)
	w.topic("remote", 1, self)
	for _, codec := range []record.Codec{record.None, record.Zstd} {
		r := produceRequest(t, "remote", acksLeader, 0)
		r.Topics[0].Partitions[0].Records = w.batchOf(codec, 0, 0, 1)
		ask[*kmsg.ProduceResponse](w, r)
	}
	before := ask[*kmsg.FetchResponse](w, oldFetch(2, 0, 1<<20, 0)).Topics[0].Partitions[0]
	at := ask[*kmsg.FetchResponse](w, oldFetch(2, 1, 1<<20, 0)).Topics[0].Partitions[0]
	if len(offsetsIn(before.RecordBatches)) != 1 || at.ErrorCode != kerr.UnsupportedCompressionType.Code {
		t.Errorf("before the zstd batch: %+v; at it: %+v", before, at)
	}
}

// Earlier releases accepted such a batch, so a log and its leader may hold one.
func TestStoredS2BatchStaysReadable(t *testing.T) {
	inTiers(t, 2, func(t *testing.T, w *tiered) {
		plain := w.batchOf(record.None, 30, 30, 1)[record.HeaderSize:]
		n := len(plain) - 17 // then two copies of 8 bytes, of which the second repeats the offset, and the header count
		batch := slices.Concat(w.batchOf(record.Snappy, 30, 30, 1)[:record.HeaderSize],
			[]byte{byte(len(plain)), byte(n-1) << 2}, plain[:n], []byte{0x11, 1, 0x11, 0, 0, 0})
		binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
		binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
		w.inEachTier([][]byte{batch}, func(tier string) {
			w.expectFetch(tier, oldFetch(0, 30, 1<<20, 0), 0, fetched{from: 30, to: 31})
		})
		record.Batch(batch).SetBaseOffset(0)
		_, err := w.partition(0).Append(batch, replica.AppendOptions{LeaderEpoch: replica.NoEpoch})
		if !errors.Is(err, commitlog.ErrUndecodable) {
			t.Errorf("a producer gets %v", err)
		}
	})
}
