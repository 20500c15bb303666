package rescue

import (
	"cmp"
	"fmt"
	"sync"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/targetconfig"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
)

// deletedPartition is a partition that is being restored.
type deletedPartition struct {
	from, to         *partitionDir // from is nil if the directory is gone
	start, end, size int64
	records          targetconfig.Records
}

// findPartitions fills t.partitions, and returns the numbers of those whose directory is gone.
func (u *undeletion) findPartitions(t *deletedTopic) (missing []int32, err error) {
	for number := range int32(len(t.states)) {
		part, err := u.findPartition(t, number)
		if err != nil {
			return nil, err
		}
		if part.from == nil {
			missing = append(missing, number)
		}
		t.partitions = append(t.partitions, part)
		t.size += part.size
	}
	return missing, nil
}

func (u *undeletion) findPartition(t *deletedTopic, number int32) (part deletedPartition, err error) {
	if part.from, err = u.bestDir(u.node, kafka.TopicIDPartition{TopicID: t.id, Partition: number}); part.from == nil {
		part.to = u.node.dataDirectory().liveDir(t.newName, number, t.id)
		return part, err
	}
	part.to = part.from.dir.liveDir(t.newName, number, t.id)
	err = u.readLog(part.from, func(l *storedLog) (err error) {
		part.end, part.size = l.EndOffset(), sizeOf(l.segments)
		if part.start, err = target.DeletedStart(l.fs, part.from.path); err == nil && target.IsTiered(t.configs) {
			part.start, err = u.tieredStart(t, part.from, l, part.start)
		}
		if err = cmp.Or(err, l.warnOfCorruptEnd(part.from)); err != nil {
			return err
		}
		if !t.exists {
			u.addRemoteTimestamps(t, &part)
			return l.addTimestamps(&part.records, part.start, part.end)
		}
		start, err := l.startOffset(part.from)
		part.start = max(part.start, start)
		return err
	})
	return part, err
}

// planDirs plans to recover each log, because brokers do not close a deleted log cleanly. The checkpoints may still
// describe another topic of the same name, so they are corrected before a directory takes that name.
func (u *undeletion) planDirs(topics []*deletedTopic) {
	byName := map[string]*deletedTopic{}
	read := sync.OnceValues(func() (txnDecisions, error) {
		return u.readDecisions(u.node.partitionDirs, func(topic string, startMs int64) bool {
			return byName[topic] != nil && startMs < byName[topic].reusedMs
		})
	})
	var renames []step
	for _, t := range topics {
		byName[t.name] = t
		for _, part := range t.partitions {
			if part.from == nil { // create it with a -delete name, so that an incomplete directory is harmless
				name := layout.PartitionDir{Topic: t.newName, Partition: part.to.Partition, State: layout.Deleted}
				part.from = &partitionDir{PartitionDir: name, dir: part.to.dir, path: part.to.dir.file(name.Name(t.id)), id: t.id}
				u.add(step{file: part.from.path, what: "create it empty", do: func() error {
					u.node.dropCheckpoints(part.to.key())
					return u.createEmpty(part.from)
				}})
			} else {
				u.add(step{file: part.from.path, readBytes: part.size, do: func() error { return u.recoverLog(t, part, read) },
					what: fmt.Sprintf("check the log (start %d, end %d) and rebuild its indexes", part.start, part.end)})
			}
			renames = append(renames, step{file: part.from.path, what: "rename it to " + part.to.key().String(),
				do: func() error {
					if t.exists { // the checkpoint entries for the old name were needed until now
						u.node.dropCheckpoints(kafka.TopicPartition{Topic: t.name, Partition: part.to.Partition})
					}
					if err := u.rename(part.from, part.to.path); err != nil {
						return err
					}
					return logdir.RemoveStartMarkers(u.FS, part.to.path) // the checkpoint has replaced them
				}})
		}
	}
	for _, d := range u.node.dirs {
		u.add(step{file: d.path, what: "update the checkpoint files", do: func() error { return u.writeCheckpoints(d) }})
	}
	u.steps = append(u.steps, renames...)
}

func (u *undeletion) recoverLog(t *deletedTopic, part deletedPartition, read func() (txnDecisions, error)) error {
	defer u.advance(part.size)
	return u.changeLog(part.from, t.configs, 0, func(log *commitlog.Log) error {
		old := part.to.key()
		old.Topic = t.name
		if err := u.endTransactions(log, old, t.name == t.newName, read); err != nil {
			return err
		}
		if offset, isCorrupt := log.FirstCorruption(); isCorrupt {
			u.warnIncomplete("damage", "%v is corrupt at offset %d; see tidemark log verify", part.to.key(), offset)
		}
		state := *t.states[old.Partition]
		epoch, _ := log.LatestEpoch()
		state.LeaderEpoch = max(state.LeaderEpoch, epoch)
		t.states[old.Partition] = &state
		if part.from.State == layout.Live && !t.exists {
			part.from.dir.dropCheckpoints(part.from.key())
		}
		u.node.dropCheckpoints(part.to.key())
		part.to.dir.setCheckpoints(part.to.key(), log, part.start)
		return nil
	})
}
