package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/commitlog/internal/replay"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// DescribeRecovery returns what [Open] would do, as the sentences of [recovery.Describe]. It changes nothing on disk,
// but fails if it cannot open the files that Open would write.
func DescribeRecovery(o Options) (steps []string, _ error) {
	disk := logfiles.Dir{FS: o.FS, Path: o.Dir}
	o.FS = vfs.Overlay(o.FS) // a plan that is only a first step has to be applied before the next survey
	o.Files = nil
	o.Pages = nil
	o.Logger = nil
	o.Changed = nil
	for {
		l := newLog(o)
		l.disconnect()
		described, repeat, err := describeRound(l.newRecovery(false), disk)
		if err != nil {
			return nil, fmt.Errorf("open log %s: %w", l.name, err)
		}
		steps = append(steps, described...)
		if repeat == nil {
			return steps, nil
		}
		o.LastRun = *repeat
	}
}

func describeRound(r *recovery.Recovery, disk logfiles.Dir) (steps []string, repeat *recovery.LastRun, _ error) {
	defer r.Release()
	survey, plan, err := surveyAndDecide(r)
	if err != nil {
		return nil, nil, err
	}
	steps = recovery.Describe(survey, plan)
	if plan.Repeat == recovery.Final { // an overlay is never split, so any other plan is repeated
		return steps, nil, checkWritable(disk, survey.FilesToWrite())
	}
	result, err := r.Apply(plan)
	if err != nil {
		return nil, nil, err
	}
	return steps, result.Repeat, nil
}

func checkWritable(disk logfiles.Dir, names []string) error {
	for _, name := range names {
		f, err := disk.FS.OpenFile(disk.Join(name), os.O_RDWR, 0)
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func surveyAndDecide(r *recovery.Recovery) (*recovery.Survey, *recovery.Plan, error) {
	survey, err := r.Survey()
	if err != nil {
		return nil, nil, err
	}
	plan, err := recovery.Decide(survey)
	return survey, plan, err
}

func (l *Log) newRecovery(writeBack bool) *recovery.Recovery {
	o := &l.o
	if o.Kind != recovery.MetadataLog {
		l.env.EpochAt = l.EpochAt
		l.env.EpochMismatch = l.doubtEpochs
		l.env.StrictEpochs = l.HasPeers
	}
	return recovery.New(recovery.Options{
		Log: recovery.Log{
			Kind: o.Kind, LastRun: o.LastRun, FindHoles: o.FindHoles, Compacted: o.Config.CleanupPolicy.Compact(),
			Tiered: o.Config.RemoteStorageEnable, MayHaveBeenTiered: o.Config.MayHaveBeenTiered(),
		},
		Dir: l.files(), TopicID: o.TopicID, Missing: o.Missing, WriteBack: writeBack, SyncFollows: o.SyncFollows,
		Metrics: &o.Metrics.Metrics, Env: l.env, Seals: l.seals, EpochCheck: &l.epochCheck, Host: recoveryHost{&l.Reader},
	})
}

// recoveryHost implements [recovery.Host].
type recoveryHost struct{ log *Reader }

func (h recoveryHost) Attach(segments []*segment.Segment, epochs *checkpoint.LeaderEpochs) {
	h.log.epochs = epochs
	h.log.setSegments(segments)
}

func (h recoveryHost) SegmentConfig() segment.Config { return h.log.segmentConfig(h.log.config()) }

func (h recoveryHost) NewProducers(fsys vfs.FS, snapshots []int64) *producerstate.Manager {
	return h.log.newProducers(fsys, snapshots)
}

func (h recoveryHost) NewReplayer(producers *producerstate.Manager) *replay.Replayer {
	return h.log.newReplayer(producers)
}

func (h recoveryHost) LoadUndecided(marks []layout.Undecided) { h.log.loadUndecided(marks) }

func (h recoveryHost) MarkUndecided(u layout.Undecided) error { return h.log.markUndecided(u) }
