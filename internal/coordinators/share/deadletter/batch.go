package deadletter

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/config"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// fullBatch is the size at which a batch is closed, even if the topic allows larger ones.
const fullBatch = 1 << 20

// limits holds a topic's requirements for a batch.
type limits struct {
	maxBytes  int
	needsKeys bool
}

func limitsOf(image *metadata.Image, node *config.Node, topic string) limits {
	c, err := node.Topic(image.Config(metadata.TopicConfigs(topic)).Map())
	if err != nil { // leave the checks to the leader
		return limits{maxBytes: fullBatch}
	}
	return limits{int(c.MaxMessageBytes), c.CleanupPolicy.Compact()}
}

// batch holds the next DLQ records of a call to Send.
type batch struct {
	bytes             []byte
	records, uncopied int64 // uncopied counts the records whose original should have been copied but was not found
}

// compose builds the next batch. If copies is set, the DLQ records contain the keys and values of the originals. A
// record that is too large fails alone. If the topic needs keys, records with and without a key never share a batch, so
// that only the latter fail. With an error, b.records is the number of records that the error applies to, or 0 if
// unknown.
func (x *sendCall) compose(ctx context.Context, l limits, copies bool) (b batch, err error) {
	builder := record.NewBuilder(record.DefaultBuilderOptions())
	nowMs := x.o.Clock().UnixMilli()
	originals := source{log: x.source, image: x.o.Image, maxBytes: l.maxBytes}
	for _, letter := range x.rest {
		originals.last = max(originals.last, letter.Last)
	}
	batchIsKeyless := false
	for offset, letter := range offsets(x.rest) {
		var r sourceRecord
		if copies {
			if r, err = originals.at(ctx, offset); errors.Is(err, errSourceRemote) && b.records > 0 {
				break
			} else if err != nil {
				return batch{}, err
			}
		}
		headers := x.headers(offset, letter)
		size := builder.SizeBytes() + recordBytes(b.records, 0, r.key, r.value, headers)
		keyless := l.needsKeys && r.key == nil
		if b.records > 0 && (size > min(l.maxBytes, fullBatch) || keyless != batchIsKeyless) {
			break
		}
		if size > l.maxBytes {
			return batch{records: 1}, fmt.Errorf("the DLQ record has %d bytes, but the topic's max.message.bytes is %d: %w",
				size, l.maxBytes, kerr.MessageTooLarge)
		}
		if err := builder.Append(nowMs, r.key, r.value, headers); err != nil {
			return batch{records: b.records + 1}, err
		}
		b.records++
		batchIsKeyless = keyless
		if copies && !r.found {
			b.uncopied++
		}
	}
	b.bytes = builder.Bytes()
	if batchIsKeyless {
		return b, fmt.Errorf("the topic is compacted, but the DLQ record has no key: %w", kerr.InvalidRecord)
	}
	return b, nil
}

// offsets yields each offset in the ranges.
func offsets(ranges []share.DLQRange) func(yield func(int64, share.DLQRange) bool) {
	return func(yield func(int64, share.DLQRange) bool) {
		for _, l := range ranges {
			for offset := l.First; offset <= l.Last; offset++ {
				if !yield(offset, l) {
					return
				}
			}
		}
	}
}

// headers returns Kafka's headers. Programs that read the DLQ records rely on their names and values.
func (x *sendCall) headers(offset int64, l share.DLQRange) []record.RecordHeader {
	reason := "Offset delivery count exceeded the threshold."
	if l.Rejected {
		reason = "Offset rejected by client."
	}
	header := func(name, value string) record.RecordHeader {
		return record.RecordHeader{Key: []byte("__dlq.errors." + name), Value: []byte(value)}
	}
	return []record.RecordHeader{
		header("topic", x.source.Topic),
		header("partition", strconv.Itoa(int(x.source.ID))),
		header("offset", strconv.FormatInt(offset, 10)),
		header("group", x.group),
		header("delivery.count", strconv.Itoa(int(l.Count))),
		header("message", reason),
	}
}

// recordBytes returns the size of a record in a batch.
func recordBytes(offsetDelta, timeDelta int64, key, value []byte, headers []record.RecordHeader) int {
	number := func(n int64) int { return binary.PutVarint(make([]byte, binary.MaxVarintLen64), n) }
	field := func(b []byte) int { return number(int64(len(b))) + len(b) }
	const attributes = 1
	size := attributes + number(timeDelta) + number(offsetDelta) + field(key) + field(value) + number(int64(len(headers)))
	for _, h := range headers {
		size += field(h.Key) + field(h.Value)
	}
	return number(int64(size)) + size
}
