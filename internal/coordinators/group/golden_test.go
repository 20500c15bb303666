package group

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/record"
	"tidemark/test/golden"
)

// goldenRecords are the records of __consumer_offsets in a directory that Kafka wrote, in order.
func goldenRecords(t *testing.T, c golden.Case) []ReplayedRecord {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(c.TreePath(t, golden.Data), "__consumer_offsets-*", "*.log"))
	if err != nil || len(logs) == 0 {
		t.Fatalf("no logs of __consumer_offsets: %v", err)
	}
	slices.Sort(logs)
	var all []ReplayedRecord
	for _, name := range logs {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for len(b) > 0 {
			h, entry, rest, err := record.NextEntry(b)
			if errors.Is(err, record.ErrShort) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			b = rest
			all = append(all, goldenBatch(t, h, entry)...)
		}
	}
	return all
}

func goldenBatch(t *testing.T, h record.Header, entry []byte) (all []ReplayedRecord) {
	t.Helper()
	it, err := record.NewIterator(entry, record.IterOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	for it.Next() {
		r := it.Record()
		one := ReplayedRecord{Offset: r.Offset, ProducerID: noProducer, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
		if h.IsTransactional() {
			one.ProducerID = h.ProducerID
		}
		if h.IsControl() {
			_, message, err := record.ParseControl(r.Key, r.Value)
			end, ok := message.(record.EndTxn)
			if err != nil || !ok {
				t.Fatalf("control record at %d: %v", r.Offset, err)
			}
			one.Key = []byte{0}
			if end.Commit {
				one.Key[0] = 1
			}
		}
		all = append(all, one)
	}
	if it.Err() != nil {
		t.Fatal(it.Err())
	}
	return all
}

// Every group has the offsets that Kafka reports for the same log directory.
func TestGoldenOffsets(t *testing.T) {
	for _, c := range golden.Cases(t, "13-") {
		t.Run(c.Name, func(t *testing.T) {
			w := newTestHost()
			for _, r := range goldenRecords(t, c) {
				if commit, ok := asMarker(r); ok {
					w.m.ReplayMarker(r.ProducerID, commit)
				} else if err := w.m.Replay(r); err != nil && !errors.Is(err, stored.ErrUnknownRecord) {
					t.Fatal(err)
				}
			}
			w.m.Loaded()
			want := c.Rows(t, "groups.tsv")
			for _, row := range want {
				checkGolden(t, w.m, row)
			}
			total := 0
			for id := range w.m.groups {
				topics, err := fetch(w.m, &FetchRequest{Group: id, MemberEpoch: -1, All: true, Stable: true})
				if err != nil {
					t.Fatal(err)
				}
				for _, topic := range topics {
					total += len(topic.Partitions)
				}
			}
			if total != len(want) {
				t.Errorf("%d offsets, Kafka has %d", total, len(want))
			}
			checkGoldenList(t, w.m, c.Rows(t, "group-list.tsv"))
		})
	}
}

func checkGoldenList(t *testing.T, m *StateMachine, want []map[string]string) {
	t.Helper()
	all := m.List(Filter{})
	if len(all) != len(want) {
		t.Errorf("%d groups, Kafka has %d", len(all), len(want))
	}
	for _, row := range want {
		if !slices.ContainsFunc(all, func(l Listed) bool {
			return l.ID == row["group"] && strings.EqualFold(l.Kind, row["type"]) && l.ProtocolType == row["protocol"] &&
				l.State == row["state"]
		}) {
			t.Errorf("%v is not among %v", row, all)
		}
	}
}

func checkGolden(t *testing.T, m *StateMachine, row map[string]string) {
	t.Helper()
	partition, _ := strconv.Atoi(row["partition"])
	asked := []TopicPartitions{{Topic: row["topic"], Partitions: []int32{int32(partition)}}}
	topics, err := fetch(m, &FetchRequest{Group: row["group"], MemberEpoch: -1, Topics: asked, Stable: true})
	if err != nil {
		t.Fatal(err)
	}
	got := topics[0].Partitions[0]
	epoch := "-"
	if got.LeaderEpoch >= 0 {
		epoch = strconv.Itoa(int(got.LeaderEpoch))
	}
	if got.Err != nil || strconv.FormatInt(got.Offset, 10) != row["offset"] || got.Metadata != row["metadata"] ||
		epoch != row["leader_epoch"] {
		t.Errorf("%v: got %+v", row, got)
	}
}

// Every record that is of a kind we write is written as Kafka writes it.
func TestGoldenRecordsAgain(t *testing.T) {
	for _, c := range golden.Cases(t, "13-") {
		n := 0
		for _, r := range goldenRecords(t, c) {
			key, err := stored.DecodeKey(r.Key)
			if _, marker := asMarker(r); marker || errors.Is(err, stored.ErrUnknownRecord) {
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			if again := key.AppendTo(nil); !bytes.Equal(again, r.Key) {
				t.Errorf("%s: key %x, Kafka's is %x", c.Name, again, r.Key)
			}
			if again := writtenAgain(t, key, r.Value); !bytes.Equal(again, r.Value) {
				t.Errorf("%s: record at %d: %x, Kafka's is %x", c.Name, r.Offset, again, r.Value)
			}
			n++
		}
		if n == 0 {
			t.Errorf("%s: no records", c.Name)
		}
	}
}

func writtenAgain(t *testing.T, key stored.Key, value []byte) []byte {
	t.Helper()
	if value == nil {
		return nil
	}
	if key.IsOffset() {
		o, err := stored.DecodeCommit(value)
		if err != nil {
			t.Fatal(err)
		}
		return o.AppendTo(nil)
	}
	if typeOf(key.Kind) == ConsumerType {
		return consumerAgain(t, key, value)
	}
	v, err := stored.DecodeClassic(value)
	if err != nil {
		t.Fatal(err)
	}
	return v.AppendTo(nil)
}

func consumerAgain(t *testing.T, key stored.Key, value []byte) (again []byte) {
	t.Helper()
	m := newConsumerMember(key.Member)
	var err error
	switch key.Kind {
	case stored.KindEpoch, stored.KindTargetEpoch:
		var epoch int32
		var hash int64
		epoch, hash, err = stored.DecodeEpoch(value)
		again = stored.EncodeEpoch(epoch, hash)
	case stored.KindMember:
		err = m.DecodeMetadata(value)
		again = m.EncodeMetadata()
	case stored.KindTarget:
		var to stored.Target
		to, err = stored.DecodeTarget(value)
		again = stored.EncodeTarget(to)
	case stored.KindCurrent:
		err = m.DecodeCurrent(value)
		again = m.EncodeCurrent()
	case stored.KindRegex:
		var r stored.ResolvedRegex
		r, err = stored.DecodeResolvedRegex(value)
		again = r.Encode()
	default:
		err = errors.New("a kind that is not written any more")
	}
	if err != nil {
		t.Fatal(err)
	}
	return again
}
