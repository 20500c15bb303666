package state_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/state"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
	"tidemark/test/harness/tiertest/ask"
)

const goldenPartitions = 3

// replay applies a partition of the remote log metadata topic that Kafka has written, and checks the codec on the way.
func replay(t *testing.T, table *state.Table, dir string, partition int32) {
	t.Helper()
	partitionDir := fmt.Sprint(tier.MetadataTopic, "-", partition)
	rest, err := os.ReadFile(filepath.Join(dir, partitionDir, layout.FileName(0, layout.Log)))
	must.Succeed(t, err)
	for len(rest) > 0 {
		var entry []byte
		_, entry, rest, err = record.NextEntry(rest)
		must.Succeed(t, err)
		records, err := record.NewIterator(entry, record.IterOptions{})
		must.Succeed(t, err)
		for records.Next() {
			value := records.Record().Value
			r, err := state.Decode(value)
			must.Succeed(t, err)
			if got := state.Encode(r); !bytes.Equal(got, value) {
				t.Errorf("%+v is encoded as\n%x, and by Kafka as\n%x", r, got, value)
			}
			if state.PartitionFor(r.Segment.Partition, goldenPartitions) != partition || !table.Apply(r) {
				t.Errorf("%+v does not belong in partition %d, or was dropped", r, partition)
			}
		}
		must.Succeed(t, records.Err())
	}
}

func TestKafkasMetadataDescribesItsBucketAndItsResults(t *testing.T) {
	g, table := tiertest.CopyGolden(t), state.NewTable()
	for partition := range int32(goldenPartitions) {
		replay(t, table, g.Dir, partition)
	}
	manifests, listed := tiertest.Segments(t, g.Open(t)), 0
	for _, want := range manifests {
		got, _ := table.Segment(want.Partition, want.ID)
		if got.State != tier.CopyFinished || got.EndOffset != want.EndOffset || got.MaxTimestamp != want.MaxTimestamp ||
			got.SizeBytes != want.SizeBytes || got.NoAborts != want.NoAborts || !slices.Equal(got.Epochs, want.Epochs) {
			t.Errorf("the table has %+v, and the manifest %+v", got, want)
		}
	}
	for _, answers := range ask.Golden(t) {
		ids := table.Partitions()
		id := ids[slices.IndexFunc(ids, func(id tier.PartitionID) bool {
			return id.Topic == answers.Topic && id.Partition == answers.Partition
		})]
		listed += table.Of(id).Len()
		checkView(t, table.Of(id), filepath.Join(g.Dir, id.String(), layout.LeaderEpochFile), answers)
	}
	if listed == 0 || listed != len(manifests) {
		t.Errorf("the table has %d segments, and the bucket %d", listed, len(manifests))
	}
}

// checkView requires that the rules find nothing to do where Kafka has found nothing.
func checkView(t *testing.T, p *state.Partition, epochFile string, answers ask.Partition) {
	t.Helper()
	text, err := os.ReadFile(epochFile)
	must.Succeed(t, err)
	epochs, err := checkpoint.ParseEpochs(epochFile, text)
	must.Succeed(t, err)
	offset := func(query int64) int64 {
		return answers.Offsets[slices.IndexFunc(answers.Offsets, func(o ask.Offset) bool {
			return o.Query == query && !o.Committed
		})].Offset
	}
	v := p.View(state.Log{Epochs: epochs, Start: offset(-2), LocalStart: offset(-4), End: offset(-1)})
	head, lost := v.Head()
	if highest := offset(-5); p.HighestOffset(epochs, v.End) != highest || v.CopiedFrom(v.Start) != highest+1 ||
		head != v.Start || lost || len(v.Pieces) != p.Len() || v.Deletions(state.Retention{Ms: -1, Bytes: -1}) != nil {
		t.Errorf("%s: Kafka has copied up to %d, and the view is %+v", epochFile, highest, v)
	}
}
