package topicrestore

import (
	"errors"
	"math"
	"runtime"
	"slices"

	"tidemark/internal/base/parallel"
	"tidemark/internal/offline/backup"
)

// maxParallelReads limits the partitions that are verified at once.
const maxParallelReads = 8

// readRecords verifies the topic's records before anything is changed, and counts those that each group has consumed.
func (r *topicRestore) readRecords() error {
	return r.surveyAll(recordStats{estimated: true}.tooVagueFor(r.topic.Configs))
}

// surveyAll surveys every partition of the topic. If exact is set, it decompresses every batch, which takes more CPU
// time than the rest of a restore.
func (r *topicRestore) surveyAll(exact bool) error {
	logs, err := r.logsOf(r.Topic)
	if err != nil {
		return err
	}
	var offsets int64
	for _, l := range logs {
		offsets += l.End - l.Start
	}
	progress, end := r.Progress("verify", offsets)
	defer end()
	surveys := make([]*survey, len(logs))
	err = parallel.For(min(runtime.GOMAXPROCS(0), maxParallelReads), len(logs), func(i int) (err error) {
		if surveys[i], err = r.surveyOne(logs[i], exact, progress); err != nil {
			return r.unreadable(logs[i], err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.stats = recordStats{oldestMs: math.MaxInt64}
	r.sources, r.continuations = nil, nil
	for _, s := range surveys {
		r.stats.addPartition(s.stats)
		r.sources = append(r.sources, s.importSource())
		r.continuations = append(r.continuations, s.continuation())
	}
	return nil
}

// surveyOne first assumes that the partition has no transactions, and starts again if it finds one.
func (r *topicRestore) surveyOne(l backup.Log, exact bool, progress func(int64)) (*survey, error) {
	groups := slices.Concat(r.groups, r.unmoved)
	s := newSurvey(l, plainSource{l.Source(), l}, groups, exact)
	err := s.read(r.ctx, progress)
	if errors.Is(err, errTransactions) {
		progress(l.Start - s.reported)
		s = newSurvey(l, l.Source(), groups, exact)
		err = s.read(r.ctx, progress)
	}
	return s, err
}
