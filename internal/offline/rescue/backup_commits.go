package rescue

import (
	"context"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/offline/backup"
	"tidemark/internal/storage/batchlog"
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

// CommittedOffsets returns the wanted offsets in a restore point's partition of __consumer_offsets.
func CommittedOffsets(ctx context.Context, l backup.Log, wanted func(stored.Key) bool,
) (map[stored.Key]*stored.Commit, error) {
	latest, err := replayPoint(l, wanted, func(visit recordVisitor) error {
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
	})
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
