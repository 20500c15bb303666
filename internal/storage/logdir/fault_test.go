package logdir

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// life runs a node's work on two log directories and records the acknowledged operations.
type life struct {
	acked   map[kafka.TopicPartition][]string
	deleted map[kafka.TopicPartition]bool
}

var partitionA, partitionB, partitionC = kafka.TopicPartition{Topic: "a"}, kafka.TopicPartition{Topic: "b"},
	kafka.TopicPartition{Topic: "c"}

func (l *life) run(fsys vfs.FS) error {
	hand := &byHand{}
	s, err := begin(fsys, hand)
	if err != nil {
		return err
	}
	for _, tp := range []kafka.TopicPartition{partitionA, partitionB, partitionC} {
		err = errors.Join(err, l.fill(s, tp, 3))
	}
	s.WriteHighWatermarks(func(kafka.TopicPartition) (int64, bool) { return 1, true })
	s.Checkpoint()
	l.deleted[partitionC] = true // after a failure, the partition may or may not exist
	err = errors.Join(err, s.Delete(partitionC))
	hand.runAfter()
	err = errors.Join(err, l.fill(s, partitionA, 2), s.Close(7))
	if err != nil {
		return err
	}
	if s, err = begin(fsys, hand); err != nil {
		return err
	}
	return errors.Join(l.fill(s, partitionB, 2), s.Close(8))
}

func begin(fsys vfs.FS, hand *byHand) (*Manager, error) {
	s, err := Open(testOptions(fsys, hand, "/d", "/e"))
	if err != nil {
		return nil, err
	}
	err = s.Format("testcluster", 1)
	if err == nil {
		err = s.Load(context.Background(), func(tp kafka.TopicPartition, _ kafka.UUID) Assignment {
			return Assignment{Assigned: true, TopicID: kafka.UUID{1, 15: tp.Topic[0]}, Config: commitlog.DefaultConfig()}
		})
	}
	if err != nil {
		return nil, errors.Join(err, s.Close(-1))
	}
	return s, nil
}

// fill appends to a partition, creating it if needed.
func (l *life) fill(s *Manager, tp kafka.TopicPartition, n int) error {
	made := s.CreateAll([]NewPartition{{Partition: tp, TopicID: kafka.UUID{1, 15: tp.Topic[0]},
		Config: commitlog.DefaultConfig(), Known: len(l.acked[tp]) > 0}})[0]
	log, err := made.Log, made.Err
	for i := 0; i < n && err == nil; i++ {
		value := fmt.Sprintf("%s %d", tp, len(l.acked[tp]))
		b := record.NewBuilder(record.BuilderOptions{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, LeaderEpoch: -1})
		if err = b.Append(testNow.UnixMilli(), nil, []byte(value), nil); err != nil {
			return err
		}
		if _, err = log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{}); err == nil {
			l.acked[tp] = append(l.acked[tp], value)
		}
	}
	return err
}

// check opens the directories on healthy disks and expects everything that was acknowledged.
func (l *life) check(fsys vfs.FS) error {
	s, err := begin(fsys, &byHand{})
	if err != nil {
		return fmt.Errorf("open again: %w", err)
	}
	for tp, want := range l.acked {
		log, err := s.Log(tp)
		if errors.Is(err, ErrUnknownPartition) && l.deleted[tp] {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", tp, err)
		}
		if end := log.EndOffset(); end < int64(len(want)) {
			return fmt.Errorf("%s ends at %d, %d records were acknowledged", tp, end, len(want))
		}
	}
	return s.Close(9)
}

// TestEachFailure fails each file system call once, while two directories are opened, filled, checkpointed and closed,
// and one partition is deleted. The next startup must succeed and find everything that was acknowledged.
func TestEachFailure(t *testing.T) {
	step := int64(trial.Count(1, 3))
	for _, sticky := range []bool{false, true} {
		var mem *vfs.Mem
		runs := 0
		for n := int64(1); ; n += step {
			mem = vfs.NewMem()
			l := &life{acked: map[kafka.TopicPartition][]string{}, deleted: map[kafka.TopicPartition]bool{}}
			injected := &faultfs.Nth{N: n, Sticky: sticky}
			err := l.run(faultfs.Wrap(mem, injected))
			runs = int(n)
			if !injected.Fired() {
				if err != nil {
					t.Fatalf("without a failure: %v", err)
				}
				break
			}
			if err := l.check(mem); err != nil {
				t.Fatalf("sticky %v, failure %d (%v): %v", sticky, n, err, err)
			}
		}
		if runs < 100 {
			t.Errorf("only %d failures", runs)
		}
	}
}
