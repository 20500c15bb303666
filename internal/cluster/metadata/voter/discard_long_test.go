//go:build long

package voter

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// storedLog is a voter's directory whose only segment ends with a leader change.
type storedLog struct {
	t     *testing.T
	w     *testQuorum
	files *vfs.Mem
	end   metalog.SnapshotID
	last  int64 // the position of that leader change
}

// newStoredLog can end each epoch with a snapshot. Retention then removes the last epoch's start offset from
// leader-epoch-checkpoint.
func newStoredLog(t *testing.T, snapshots bool) *storedLog {
	s := &storedLog{t: t, w: newTestQuorum(t, 1, 1, 1), files: emptyFiles()}
	o := s.options(s.files)
	replay := must.Value(o.Log.Load())
	for epoch := int32(1); epoch <= 2; epoch++ {
		s.last = must.Value(s.files.Stat(firstSegment)).Size()
		change := record.LeaderChange{LeaderID: 1}
		check(t, o.Log.Append(must.Value(metalog.EncodeControl(o.Log.EndOffset(), epoch, s.w.clock(), change))))
		if epoch == 1 {
			check(t, o.Log.Append(dataBatch(s.w, 1, epoch, 2)))
		}
		if snapshots {
			s.apply(o.Log, replay, o.Log.EndOffset())
			_, _, err := o.Log.SnapshotIfDue(replay)
			check(t, err)
		}
	}
	check(t, o.Log.WriteState(blankBallot(3).state(o)))
	s.end = o.Log.End()
	s.files.SyncAll()
	return s
}

func (s *storedLog) options(files vfs.FS) Options {
	log := metalog.NewReplica(metalog.Options{FS: files, LogDir: logDir, Clock: s.w.clock, SegmentBytes: 1 << 20,
		SnapshotBytes: 1, MaxRetentionBytes: 1})
	return Options{Log: log, Static: []int32{0, 1, 2}, ElectionTicks: electionTicks, Now: s.w.clock}
}

func (s *storedLog) apply(log *metalog.Replica, replay *metalog.Replay, end int64) {
	log.Commit(end)
	check(s.t, replay.Advance(log.Log, end))
	replay.Publish()
}

// votesWithoutRecords reports whether a log has quorum-state, but not all the stored records.
func (s *storedLog) votesWithoutRecords(log *metalog.Replica) bool {
	_, vote, err := log.ReadState()
	check(s.t, err)
	return vote && log.End() != s.end
}

// killAt returns a file system that accepts no change from the nth one on.
func killAt(files vfs.FS, nth int64) vfs.FS {
	mutates := func(op faultfs.Op, _ string) bool { return op.Mutates() }
	return faultfs.Wrap(files, &faultfs.Nth{N: nth, Sticky: true, Match: mutates})
}

// Only other files can reveal a corrupt epoch in a final leader change. A log with that epoch would look newer than all
// others, and replace their committed records.
func TestCrashesWhileCorruptFilesAreRenamed(t *testing.T) {
	const epochAt, secondSteps, powerLosses = 12, 30, 8
	for name, c := range map[string]struct{ isVoter, hasState, snapshots bool }{
		"voter":                 {isVoter: true, hasState: true},
		"voter with a new disk": {isVoter: true},
		"broker with snapshots": {hasState: true, snapshots: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStoredLog(t, c.snapshots)
			check(t, s.files.FlipBit(firstSegment, s.last+epochAt+2, 0))
			if !c.hasState {
				check(t, s.files.Remove(stateFile))
			}
			s.files.SyncAll()
			restart := func(files vfs.FS) (log *metalog.Replica, err error) {
				o := s.options(files)
				if c.isVoter {
					_, err = Recover(o, false)
				} else {
					_, err = o.Log.Recover(false, nil)
				}
				return o.Log, err
			}

			for first, renamed := int64(1), false; !renamed; first++ {
				for second := int64(1); second <= secondSteps; second++ {
					files := s.files.CrashClone(s.w.rng, 1)
					if _, err := restart(killAt(files, first)); err == nil {
						t.Fatal("the node has started without renaming its files")
					}
					_, err := files.CrashClone(s.w.rng, 0).Stat(folder + "/cut-leader-epoch-checkpoint.old")
					renamed = err == nil
					_, _ = restart(killAt(files, second)) // this process sees the changes that the first has not synced

					for range powerLosses {
						log := must.Value(restart(files.CrashClone(s.w.rng, 0.6)))
						if log.LastEpoch() > s.end.Epoch || s.votesWithoutRecords(log) {
							t.Fatalf("crashes at the steps %d and %d: the log ends at %v", first, second, log.End())
						}
					}
				}
			}
		})
	}
}

func TestCorruptLogGetsNoVoteOnASecondReturnToDisk(t *testing.T) {
	s := newStoredLog(t, false)
	full := false
	o := s.options(faultfs.Wrap(s.files, faultfs.Func(func(op faultfs.Op, name string) error {
		if full && op == faultfs.WriteAt && strings.Contains(name, ".checkpoint") {
			return &fs.PathError{Op: string(op), Path: name, Err: syscall.ENOSPC}
		}
		return nil
	})))
	replay := must.Value(Recover(o, false))
	s.apply(o.Log, replay, 3)
	check(t, o.Log.UseMemory(syscall.ENOSPC))
	check(t, Follow(o, 4, 1))
	check(t, s.files.FlipBit(firstSegment, 70, 0))

	for _, full = range []bool{true, false} {
		if returned := must.Value(o.Log.ReturnToDisk(replay)); returned == full {
			t.Fatalf("full disk %t: returned %t", full, returned)
		}
	}
	if s.votesWithoutRecords(o.Log) {
		t.Errorf("the controller votes with a log that ends at %v instead of %v", o.Log.End(), s.end)
	}
}
