package differential

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/harness/pair"
)

// compareStateRecords compares the bytes of the records of each share partition. The sides have other topic ids, so
// they spread the share partitions differently over __share_group_state.
func (w *wireTest) compareStateRecords(t *testing.T) {
	kafka, tidemark := w.sides[0].stateRecords(t), w.sides[1].stateRecords(t)
	if len(kafka) == 0 || len(kafka) != len(tidemark) {
		t.Errorf("Kafka has records of %d share partitions, Tidemark of %d", len(kafka), len(tidemark))
	}
	total := 0
	for _, key := range slices.Sorted(maps.Keys(kafka)) {
		total += len(kafka[key])
		if d := difference(kafka[key], tidemark[key]); d != "" {
			t.Errorf("records of %s:\n%s", key, d)
		}
	}
	t.Logf("%d records of %d share partitions", total, len(kafka))
}

// stateRecords returns the records of each share partition in hex, without topic ids and times.
func (s *side) stateRecords(t *testing.T) map[string][]any {
	return pair.Observe(s.Broker, "share state records", func() map[string][]any { return s.readStateRecords(t) })
}

func (s *side) readStateRecords(t *testing.T) map[string][]any {
	names, records := map[[16]byte]string{}, map[string][]any{}
	for name, id := range s.ids {
		names[id] = name
	}
	for partition := range int32(stateTopicPartitions) {
		target := target.Target{Dir: filepath.Join(s.Dir, fmt.Sprintf("%s-%d", stateTopic, partition))}
		err := inspect.Cat(s.Node.FS, target, commitlog.DefaultConfig(), inspect.CatOptions{}, func(r inspect.Record) error {
			decoded, err := sharestate.Decode(r.Key, r.Value)
			k := decoded.Key
			if want := coordinator.PartitionFor(k.String(), stateTopicPartitions); want != partition {
				t.Errorf("%s keeps %v in partition %d, but Tidemark looks in %d", s.Name, k, partition, want)
			}
			key, value := slices.Clone(r.Key), slices.Clone(r.Value)
			clear(key[len(key)-20 : len(key)-4])
			if !decoded.Update && !decoded.Tombstone {
				clear(value[22:38])
			}
			name := fmt.Sprintf("%s:%s:%d", k.Group, names[k.TopicID], k.Partition)
			records[name] = append(records[name], fmt.Sprintf("%x %x, times %v %v", []byte(key), []byte(value),
				decoded.CreatedMs > 0, decoded.CreatedMs == decoded.WrittenMs))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return records
}

// testPrunedState lets Tidemark take snapshots and prune until nothing that the histories wrote is needed any more.
func (w *wireTest) testPrunedState(t *testing.T, histories []*stateHistory) {
	kafka, s := w.sides[0], w.sides[1]
	kept := len(s.stateRecords(t))
	usual := maps.Clone(s.Node.Settings)
	s.Node.Settings["share.coordinator.state.topic.prune.interval.ms"] = "20"
	s.Node.Settings["share.coordinator.cold.partition.snapshot.interval.ms"] = "20"
	s.Start(t)
	s.waitFor(t, "one record for each share partition at most", func() bool {
		left := int64(0)
		for partition := range int32(stateTopicPartitions) {
			for sign, which := range map[int64]int64{1: -1, -1: -2} {
				ask := listOffsets(7, -1, 0, stateTopic, offsetQuery{partition, which, -1})
				left += sign * s.ask(t, ask(s)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
			}
		}
		return left > 0 && left <= int64(kept)
	})
	s.Stop(t)
	s.Node.Settings = usual
	load := func(s *side) {
		s.disconnect()
		s.Start(t)
		for _, h := range histories {
			s.awaitShareCoordinator(t, h.topics[:1])
			if d := difference(h.last, h.look(t, s)); d != "" {
				t.Errorf("%s finds another state in the pruned log:\n%s", s.Name, d)
			}
		}
		s.Stop(t)
	}
	w.LiveOnly(func() {
		kafka.Node.Settings["log.dirs"], kafka.ids, kafka.names = s.Dir, s.ids, s.names
		load(kafka)
	})
	load(s)
}
