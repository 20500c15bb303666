//go:build oracle

package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/cluster/replica"
	"tidemark/test/harness/eventually"
)

var errNoRecords = errors.New("the answer has no records")

// source asks one broker about one partition, without a client library that would hide errors.
type source struct {
	conn      *peer.Conn
	topic     string
	partition int32
}

// excerpt is a leader's answer to a fetch with read_committed. It covers the offsets [from, next).
type excerpt struct {
	partition     int32
	from, next    int64
	records       []*kgo.Record
	start, stable int64 // the log start offset and the last stable offset
}

// lookUp is a leader's answer to a look-up by time.
type lookUp struct {
	partition    int32
	time, offset int64
}

// batchAt returns the first offset of a batch, the offset after it, and its size.
func batchAt(b []byte) (first, after int64, size int) {
	first = int64(binary.BigEndian.Uint64(b))
	return first, first + int64(binary.BigEndian.Uint32(b[23:])) + 1, 12 + int(binary.BigEndian.Uint32(b[8:]))
}

// fetch uses the last version that followers refuse. It returns errNoRecords if the store has not answered in time.
func (s source) fetch(ctx context.Context, offset int64) (excerpt, error) {
	in := kmsg.NewFetchRequestTopicPartition()
	in.Partition, in.FetchOffset, in.PartitionMaxBytes = s.partition, offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel, req.SessionEpoch = 10, 1, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic, Partitions: []kmsg.FetchRequestTopicPartition{in}}}
	resp, err := s.conn.RequestPinned(ctx, req)
	if err != nil {
		return excerpt{}, err
	}
	p := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	decoded, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, Partition: s.partition,
		IsolationLevel: kgo.ReadCommitted()}, p, kgo.DefaultDecompressor(), nil)
	if decoded.Err == nil && next <= offset {
		decoded.Err = errNoRecords
	}
	return excerpt{s.partition, offset, next, decoded.Records, p.LogStartOffset, p.LastStableOffset}, decoded.Err
}

func (s source) lookUp(ctx context.Context, at int64) (lookUp, error) {
	in := kmsg.NewListOffsetsRequestTopicPartition()
	in.Partition, in.Timestamp = s.partition, at
	req := kmsg.NewPtrListOffsetsRequest()
	req.TimeoutMillis = 1500
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: s.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{in}}}
	resp, err := req.RequestWith(ctx, s.conn)
	if err != nil {
		return lookUp{}, err
	}
	p := resp.Topics[0].Partitions[0]
	return lookUp{s.partition, at, p.Offset}, kerr.ErrorForCode(p.ErrorCode)
}

// isFinal reports whether a broker has refused with an error after which a client gives up or moves its position.
func isFinal(err error) bool {
	refusal, refused := errors.AsType[*kerr.Error](err)
	return refused && (!refusal.Retriable || refusal == kerr.CorruptMessage)
}

// patiently repeats a request to a node. Java's plug-in also fails with final errors until it has read its metadata.
func patiently[T any](t testing.TB, n *Node, ask func(context.Context, int64) (T, error), at int64) (answer T) {
	t.Helper()
	retry(t, fmt.Sprintf("the answer of %v for %d", n, at), func(ctx context.Context) (err error) {
		if answer, err = ask(ctx, at); isFinal(err) && n.Kind == Go {
			t.Fatalf("%v refuses a request for %d: %v", n, at, err)
		}
		return err
	})
	return answer
}

// readThrough reads the offsets [start, end) from a leader, whose log must begin there. It also looks up a time and
// fetches again in the middle of each answer.
func (n *Node) readThrough(t testing.TB, topic string, partition int32, start, end int64) (read readings) {
	t.Helper()
	s := source{n.Conn, topic, partition}
	eventually.NoError(t, func() error { // a new leader may not have heard of the last expiry yet
		if got := patiently(t, n, s.lookUp, replica.Earliest).offset; got != start {
			return fmt.Errorf("%s-%d starts at offset %d on %v, want %d", topic, partition, got, n, start)
		}
		return nil
	})
	for next := start; next < end; {
		e := patiently(t, n, s.fetch, next)
		read.excerpts, next = append(read.excerpts, e), e.next
		if len(e.records) > 0 {
			middle := e.records[len(e.records)/2]
			read.excerpts = append(read.excerpts, patiently(t, n, s.fetch, middle.Offset))
			read.lookUps = append(read.lookUps, patiently(t, n, s.lookUp, middle.Timestamp.UnixMilli()))
		}
	}
	return read
}

// readings holds answers about old records.
type readings struct {
	excerpts []excerpt
	lookUps  []lookUp
}

// agreeWith compares the answers with the logs of a topic's partitions.
func (r readings) agreeWith(logs []storedLog) error {
	committed := make([][]*kgo.Record, len(logs))
	for i, l := range logs {
		committed[i], _ = l.committed()
	}
	for _, e := range r.excerpts {
		all := committed[e.partition]
		want := all[firstFrom(all, e.from):firstFrom(all, e.next)]
		if !slices.EqualFunc(e.records, want, func(a, b *kgo.Record) bool {
			return a.Offset == b.Offset && a.Timestamp.Equal(b.Timestamp) && bytes.Equal(a.Value, b.Value)
		}) {
			return fmt.Errorf("a fetch of partition %d gave %d records from offset %d to %d, which are not the %d "+
				"committed ones", e.partition, len(e.records), e.from, e.next-1, len(want))
		}
	}
	for _, l := range r.lookUps {
		all := logs[l.partition].records
		i := slices.IndexFunc(all, func(r *kgo.Record) bool { return r.Timestamp.UnixMilli() >= l.time })
		if i < 0 || all[i].Offset != l.offset {
			return fmt.Errorf("the look-up %+v has missed the first record of that time, number %d of the log", l, i)
		}
	}
	return nil
}

// firstFrom returns the index of the first record at or after an offset.
func firstFrom(records []*kgo.Record, offset int64) int {
	i, _ := slices.BinarySearchFunc(records, offset, func(r *kgo.Record, o int64) int { return int(r.Offset - o) })
	return i
}

// startRereader starts a client that fetches old records, and looks up their times. It asks each broker only for
// offsets that this broker has shown, so even a deposed leader has no reason to call one out of range.
func (w *Load) startRereader(partition int32, rng *rand.Rand) {
	brokers, shown := w.cluster.rotate(2*time.Second), map[int32]int64{}
	java := w.cluster.javaBrokers()
	ask := func(s source, broker int32) error {
		e, err := s.fetch(w.ctx, rng.Int64N(max(shown[broker], 1)))
		if err != nil {
			return err
		}
		if shown[broker] = e.stable; e.start != 0 {
			w.complain("partition %d starts at offset %d on broker %d", partition, e.start, broker)
		}
		w.locked(func() { w.excerpts = append(w.excerpts, e) })
		if len(e.records) == 0 {
			return nil
		}
		l, err := s.lookUp(w.ctx, e.records[rng.IntN(len(e.records))].Timestamp.UnixMilli()-rng.Int64N(2))
		if err == nil {
			w.locked(func() { w.lookUps = append(w.lookUps, l) })
		}
		return err
	}
	step := func(conn *peer.Conn, broker int32) error {
		err := ask(source{conn, w.topic, partition}, broker)
		if isFinal(err) && !slices.Contains(java, broker) {
			w.complain("broker %d refuses to read partition %d: %v", broker, partition, err)
		}
		return err
	}
	w.repeat(fmt.Sprint("rereader-", partition), 150*time.Millisecond, func() error { return brokers.try(step) },
		brokers.close)
}

func (c *Cluster) javaBrokers() (ids []int32) {
	for _, n := range c.Brokers {
		if n.Kind == Java {
			ids = append(ids, n.ID)
		}
	}
	return ids
}
