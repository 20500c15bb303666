//go:build linux && oracle

package overload

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/must"
)

// maxClients bounds the connections of a writer.
const maxClients = 10_000

// writer sends single produce requests to the target, without metadata requests or retries. A request has one batch
// for each partition.
type writer struct {
	*run
	topicID [16]byte
	records []byte // compressed
	// idle holds the connected clients that have no request. It is nil if each request needs a new connection.
	idle chan *kgo.Client
}

func newWriter(t *testing.T, r *run, value []byte, reuseConnections bool) *writer {
	m, err := r.target.Metadata(t.Context(), r.topic)
	must.Succeed(t, err)
	one := kmsg.Record{Value: value}
	one.Length = int32(len(one.AppendTo(nil)) - 1) // without the one byte of a zero length
	w := &writer{run: r, topicID: m.Topics[0].TopicID}
	w.records, _ = gzipOnce.Compress(nil, one.AppendTo(nil))
	if reuseConnections {
		w.idle = make(chan *kgo.Client, maxClients)
	}
	return w
}

// write takes an idle client or connects a new one. A client whose request fails or times out leaves.
func (w *writer) write(ctx context.Context) (acknowledged bool) {
	var client *kgo.Client
	select {
	case client = <-w.idle:
	default:
		client = w.newTargetClient()
	}
	acknowledged = w.send(ctx, client)
	if acknowledged && w.idle != nil {
		w.idle <- client
	} else {
		client.Close()
	}
	return acknowledged
}

// newTargetClient returns a client that connects with its first request.
func (w *writer) newTargetClient() *kgo.Client {
	return w.newClient(context.Background(), kgo.SeedBrokers(w.target.Addr))
}

func (w *writer) send(ctx context.Context, client *kgo.Client) (acknowledged bool) {
	timestamp := w.acks.reserveTimestamps(1)
	batch := w.batch(timestamp)
	topic := kmsg.ProduceRequestTopic{Topic: w.topic, TopicID: w.topicID}
	for id := range int32(w.partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: id, Records: batch})
	}
	req := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return false
	}
	stored := 0
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode == 0 {
			w.acks.add(w.topic, ack{p.Partition, p.BaseOffset, timestamp})
			stored++
		}
	}
	return stored == w.partitions
}

func (w *writer) batch(timestamp int64) []byte {
	const lengthEnd, crcStart, crcEnd = 12, 17, 21
	b := kmsg.RecordBatch{Length: int32(record.HeaderSize - lengthEnd + len(w.records)), PartitionLeaderEpoch: -1,
		Magic: 2, Attributes: int16(kgo.CodecGzip), FirstTimestamp: timestamp, MaxTimestamp: timestamp,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: w.records}
	encoded := b.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[crcStart:], crc32.Checksum(encoded[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return encoded
}

// closedLoop keeps a number of requests in flight for some time, and waits for the last ones. It returns the
// acknowledged requests per second.
func (w *writer) closedLoop(ctx context.Context, inFlight int, length time.Duration) float64 {
	began := time.Now()
	total := sum(inFlight, func(int) (acknowledged int) {
		for time.Since(began) < length {
			if w.write(ctx) {
				acknowledged++
			} else {
				sleep(ctx, retryInterval)
			}
		}
		return acknowledged
	})
	return float64(total) / time.Since(began).Seconds()
}

// close must not run during a write.
func (w *writer) close() {
	for len(w.idle) > 0 {
		(<-w.idle).Close()
	}
}
