package state

import (
	"encoding/binary"
	"slices"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/tier"
)

var orders = tier.PartitionID{Topic: "orders", TopicID: kafka.UUID{9}, Partition: 2}

// epochsOf takes pairs of an epoch and its first offset.
func epochsOf(pairs ...int64) (out []checkpoint.EpochEntry) {
	for pair := range slices.Chunk(pairs, 2) {
		out = append(out, checkpoint.EpochEntry{Epoch: int32(pair[0]), StartOffset: pair[1]})
	}
	return out
}

// copyOf describes a segment whose records have one byte each, and their offsets as timestamps.
func copyOf(id int, start, end int64, epochs ...int64) tier.Segment {
	s := tier.Segment{Partition: orders, StartOffset: start, EndOffset: end, SizeBytes: int32(end - start + 1),
		MaxTimestamp: end, Epochs: epochsOf(epochs...)}
	binary.BigEndian.PutUint32(s.ID[:], uint32(id))
	return s
}

// advance takes a segment through some states, and reports whether the table took the last one.
func advance(table *Table, s tier.Segment, states ...tier.State) (taken bool) {
	for _, s.State = range states {
		taken = table.Apply(Record{Update: s.State != tier.CopyStarted, Segment: s})
	}
	return taken
}

func tableOf(finished ...tier.Segment) *Table {
	table := NewTable()
	for _, s := range finished {
		advance(table, s, tier.CopyStarted, tier.CopyFinished)
	}
	return table
}

func TestTransitionsAreKafkas(t *testing.T) {
	all := []tier.State{tier.CopyStarted, tier.CopyFinished, tier.DeleteStarted, tier.DeleteFinished}
	// By the number of states that the segment has passed.
	valid := [][]tier.State{{0}, {0, 1, 2}, {1, 2}, {2, 3}, {0}}
	s := copyOf(1, 0, 9, 0, 0)
	for passed, want := range valid {
		for _, to := range all {
			table := NewTable()
			advance(table, s, all[:passed]...)
			before := table.Of(orders)
			taken := advance(table, s, to)
			if taken != slices.Contains(want, to) || taken == (before == table.Of(orders)) {
				t.Errorf("state %d after %v: taken is %t", to, all[:passed], taken)
			}
			now, live := table.Segment(orders, s.ID)
			if taken && (live != (to != tier.DeleteFinished) || live && now.State != to) {
				t.Errorf("state %d after %v leaves %+v, %t", to, all[:passed], now, live)
			}
		}
	}
}

func TestUpdateReplacesOnlyItsFields(t *testing.T) {
	s := copyOf(1, 5, 9, 0, 5)
	s.Custom = []byte("old")
	table := tableOf(s)
	before := table.Of(orders)
	table.Apply(Record{Update: true, Segment: tier.Segment{
		Partition: orders, ID: s.ID, State: tier.DeleteStarted, BrokerID: 4, EventTimestamp: 77}})
	got := table.Of(orders).Segments()[0]
	if got.StartOffset != 5 || got.SizeBytes != 5 || got.Custom != nil || got.BrokerID != 4 || got.EventTimestamp != 77 {
		t.Errorf("got %+v", got)
	}
	if len(before.Finished()) != 1 || len(table.Of(orders).Finished()) != 0 {
		t.Error("the update must change the table, but not what it has returned before")
	}
}
