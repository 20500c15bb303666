package state

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/tier"
)

func samples() []Record {
	whole := copyOf(1, 10, 19, 3, 10, 5, 12)
	whole.BrokerID, whole.EventTimestamp, whole.MaxTimestamp = 7, 1798276584620, -1
	plain := whole
	plain.NoAborts, plain.Custom = true, []byte{}
	return []Record{{Segment: whole}, {Segment: plain}, {Update: true, Segment: tier.Segment{
		Partition: orders, ID: whole.ID, State: tier.DeleteStarted, BrokerID: 2, EventTimestamp: 5, Custom: []byte("abc"),
	}}}
}

func TestRecordsSurviveTheirEncoding(t *testing.T) {
	for _, want := range samples() {
		value := Encode(want)
		got, err := Decode(value)
		clear(value)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}

func TestDecodeRejectsWhatKafkaCannotRead(t *testing.T) {
	good := Encode(samples()[1])
	bad := [][]byte{append(bytes.Clone(good), 0), append([]byte{2}, good[1:]...), append([]byte{1, 0, 1}, good[3:]...)}
	for n := range good {
		bad = append(bad, good[:n])
	}
	for _, corrupt := range []func(*tier.Segment){
		func(s *tier.Segment) { s.State = 4 },
		func(s *tier.Segment) { s.StartOffset = -1 },
		func(s *tier.Segment) { s.EndOffset = s.StartOffset - 1 },
		func(s *tier.Segment) { s.Epochs = nil },
	} {
		r := samples()[0]
		corrupt(&r.Segment)
		bad = append(bad, Encode(r))
	}
	for _, value := range bad {
		if r, err := Decode(value); err == nil || errors.Is(err, ErrUnusedType) {
			t.Errorf("%x gives %+v, %v", value, r, err)
		}
	}
	if _, err := Decode([]byte{1, 2, 0, 9}); !errors.Is(err, ErrUnusedType) {
		t.Errorf("the deletion of a partition gives %v", err)
	}
}

// FuzzDecode also runs the rules, because any client may write to the remote log metadata topic.
func FuzzDecode(f *testing.F) {
	for _, r := range samples() {
		f.Add(Encode(r))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		r, err := Decode(value)
		if err != nil {
			return
		}
		if again, err := Decode(Encode(r)); err != nil || !reflect.DeepEqual(again, r) {
			t.Fatalf("%+v becomes %+v, %v", r, again, err)
		}
		table := NewTable()
		advance(table, r.Segment, tier.CopyStarted, tier.CopyFinished)
		v := table.Of(r.Segment.Partition).View(Log{
			Epochs: []checkpoint.EpochEntry{{Epoch: 5, StartOffset: 15}}, Start: 2, LocalStart: 15, End: 30})
		v.Deletions(Retention{})
		if v.RetentionStart(Retention{}) > v.End || v.NextUploadOffset() > v.End {
			t.Fatalf("%+v reaches past the log end", v)
		}
	})
}

func TestPartitionForIsKafkas(t *testing.T) {
	id, err := hex.DecodeString("3313e2247878488d903628e91a8025fb")
	if got := PartitionFor(tier.PartitionID{TopicID: kafka.UUID(id)}, 7); err != nil || got != 3 {
		t.Errorf("got %d, %v; Kafka wrote to partition 3", got, err)
	}
}
