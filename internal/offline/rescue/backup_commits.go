package rescue

import (
	"cmp"
	"context"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/offline/backup"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

type recordVisitor func(record.Header, *record.Record)

func (visit recordVisitor) batch(h record.Header, batch []byte) error {
	for r, err := range batchlog.Records(batch, record.IterOptions{}) {
		if err != nil {
			return err
		}
		visit(h, r)
	}
	return nil
}

func (visit recordVisitor) log(ctx context.Context, l backup.Log) error {
	return l.Read(func(batches []byte) error {
		for b, err := range batchlog.Split(batches) {
			if err == nil {
				err = visit.batch(b.Header, b.Bytes)
			}
			if err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// ShareStartOffsets returns the start offsets in a restore point's partition of __share_group_state. An offset is -1
// if the group has not stored one yet.
func ShareStartOffsets(ctx context.Context, l backup.Log) (map[sharestate.Key]int64, error) {
	offsets := map[sharestate.Key]int64{}
	var undecodable error
	err := recordVisitor(func(_ record.Header, r *record.Record) {
		switch s, err := sharestate.Decode(r.Key, r.Value); {
		case err != nil:
			undecodable = err
		case s.Tombstone:
			delete(offsets, s.Key)
		case !s.Update || s.StartOffset != sharestate.Unset:
			offsets[s.Key] = s.StartOffset
		}
	}).log(ctx, l)
	return offsets, cmp.Or(err, undecodable)
}

// CommittedOffsets returns the wanted offsets in a restore point's partition of __consumer_offsets.
func CommittedOffsets(ctx context.Context, l backup.Log, wanted func(stored.Key) bool,
) (map[stored.Key]*stored.Commit, error) {
	latest, err := replayPoint(l, wanted, func(visit recordVisitor) error { return visit.log(ctx, l) })
	offsets := map[stored.Key]*stored.Commit{}
	for key, c := range latest {
		if c.offset != nil {
			offsets[key] = c.offset
		}
	}
	return offsets, err
}

// replayPoint includes the transactions that were committed, but whose markers follow the restore point.
func replayPoint(l backup.Log, wanted func(stored.Key) bool, read func(recordVisitor) error) (latestCommits, error) {
	latest, pending := latestCommits{}, map[int64][]offsetCommit{}
	put := func(c offsetCommit) {
		if wanted(c.key) {
			latest.put(c)
		}
	}
	if err := read(replayCommits(pending, put)); err != nil {
		return nil, err
	}
	for _, producer := range l.Commit {
		for _, c := range pending[producer] {
			put(c)
		}
	}
	return latest, nil
}
