package commitlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// leaderBatch returns the batch at an offset of an endless log. Each has one record. The leader epoch changes every
// three offsets, and every five offsets a new producer begins a transaction, which it aborts three offsets later.
func leaderBatch(t testing.TB, offset int64) []byte {
	o := record.DefaultBuilderOptions()
	if offset%5 == 0 {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = offset/5, 0, 0, true
	}
	ts := 1_700_000_000_000 + offset - offset%3*2
	builder := record.NewBuilder(o)
	must.Succeed(t, builder.Append(ts, nil, []byte("v"), nil))
	b := record.Batch(builder.Bytes())
	if offset%5 == 3 {
		b = marker(t, offset, offset/5, ts, false)
	}
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(int32(offset / 3))
	return bytes.Clone(b)
}

// replicaLog is a follower, by default of the log of leaderBatch. A test can intercept its file system calls.
type replicaLog struct {
	*testLog
	t      *testing.T
	inject faultfs.Func // may be nil
	leader func(t testing.TB, offset int64) []byte
}

// newReplica returns an open replica with the offsets below end, four in each segment.
func newReplica(t *testing.T, end int64) *replicaLog { return newReplicaOf(t, leaderBatch, end) }

func newReplicaOf(t *testing.T, leader func(testing.TB, int64) []byte, end int64) *replicaLog {
	r := (&replicaLog{testLog: newTestLog(t, smallConfig()), leader: leader}).clone(t)
	r.replicated = true
	must.Succeed(t, r.open())
	must.Succeed(t, r.fetchTo(end))
	return r
}

// stoppedReplica has the segments 0, 4, 8 and 12, and ends at offset 15.
func stoppedReplica(t *testing.T) *replicaLog {
	r := newReplica(t, 15)
	must.Succeed(t, r.close())
	return r
}

// clone returns a copy that is not open, and whose files are all durable.
func (r *replicaLog) clone(t *testing.T) *replicaLog {
	c := r.afterPowerLoss(1, 1)
	c.t, c.clean = t, r.clean
	c.checkLeaksAfter(t)
	return c
}

func (r *replicaLog) afterPowerLoss(seed uint64, keep float64) *replicaLog {
	c := &replicaLog{testLog: r.crash(rand.New(rand.NewPCG(seed, 0)), keep), t: r.t, leader: r.leader}
	c.fs = faultfs.Wrap(c.mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if c.inject == nil {
			return nil
		}
		return c.inject(op, name)
	}))
	return c
}

func (r *replicaLog) opened() *replicaLog {
	r.t.Helper()
	must.Succeed(r.t, r.open())
	return r
}

func (r *replicaLog) fetchTo(end int64) error {
	for offset := r.log.EndOffset(); offset < end; offset++ {
		if offset%4 == 0 && offset > r.log.ActiveBaseOffset() {
			if err := r.log.Roll(); err != nil {
				return err
			}
		}
		if err := r.log.Replicate(r.leader(r.t, offset), 99, 0); err != nil {
			return err
		}
	}
	r.log.UpdateHighWatermark(end)
	return nil
}

func (r *replicaLog) configure(change func(*Config)) {
	change(&r.cfg)
	r.log.UpdateConfig(r.cfg)
}

// once runs an action just before the first matching file system call.
func (r *replicaLog) once(kind faultfs.Op, suffix string, action func()) {
	var first sync.Mutex // unlike sync.Once, it lets the action make such calls too
	r.inject = func(op faultfs.Op, name string) error {
		if op == kind && strings.HasSuffix(name, suffix) && first.TryLock() {
			action()
		}
		return nil
	}
	r.t.Cleanup(func() {
		if first.TryLock() {
			r.t.Errorf("no %s of %s", kind, suffix)
		}
	})
}

func segmentPath(base int64, kind string) string { return testDir + "/" + layout.FileName(base, kind) }

// replacement returns a finished segment for Commit.
func replacement(t *testing.T, l *Log, base int64, batches ...[]byte) *segment.Segment {
	s, err := l.NewReplacement(base, segment.CleanedSuffix)
	must.Succeed(t, err)
	for _, b := range batches {
		h := record.Batch(b).Header()
		pos, err := s.Size()
		must.Succeed(t, errors.Join(err, s.Append(b, segment.BatchOf(h, pos))))
	}
	must.Succeed(t, s.Finish())
	return s.Segment
}

// logState describes what clients and other replicas can learn from a log.
func logState(l *Log) (string, error) {
	var b strings.Builder
	end := l.EndOffset()
	l.UpdateHighWatermark(end)
	fmt.Fprintln(&b, "offsets", l.StartOffset(), l.LastStableOffset(end), end, "holes", l.HasHoles())
	fmt.Fprintln(&b, "epochs", l.Epochs(), "producers", l.LastRecords())
	if l.Tiered() {
		return b.String(), nil
	}
	newest, _, err := l.MaxTimestamp(end)
	if err != nil {
		return "", err
	}
	fmt.Fprintln(&b, "newest", newest)
	for offset := l.StartOffset(); offset < end; offset++ {
		found, _, err := l.OffsetForTime(1_700_000_000_000+offset, end, nil)
		if err != nil {
			return "", err
		}
		s, err := l.Read(offset, ReadOptions{MaxBytes: 1000, UpTo: offset + 1, Isolation: ReadCommitted})
		if err != nil && !errors.Is(err, ErrCorruptMessage) {
			return "", err
		}
		aborted := false
		for _, txn := range s.AbortedTxns {
			aborted = aborted || txn.FirstOffset == offset
		}
		fmt.Fprintln(&b, offset, "bytes", s.SizeBytes, "aborted", aborted, "corrupt", err != nil, "lookup", found)
		s.Release()
	}
	return b.String(), nil
}

func (r *replicaLog) state() string {
	r.t.Helper()
	state, err := logState(r.log)
	must.Succeed(r.t, err)
	return state
}

func (r *replicaLog) wantState(want string) {
	r.t.Helper()
	if got := r.state(); got != want {
		r.t.Fatalf("state:\n%s\nwant:\n%s", got, want)
	}
}

// isExpendable reports whether the log does without a file if it cannot be written, or is lost in a crash.
func isExpendable(name string) bool {
	return strings.HasSuffix(name, verification.File) || strings.HasSuffix(name, segment.DeletedSuffix)
}

// wantDurable checks that a power loss would change no file, except those with one of the texts in their name.
func (r *replicaLog) wantDurable(except ...string) {
	r.t.Helper()
	now, after := files(r.t, r.mem, testDir), files(r.t, r.afterPowerLoss(1, 0).mem, testDir)
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(now)), maps.Keys(after)) {
		if isExpendable(name) || slices.ContainsFunc(except, func(s string) bool { return strings.Contains(name, s) }) {
			continue
		}
		a, exists := now[name]
		if b, remains := after[name]; a != b || exists != remains {
			r.t.Errorf("%s: exists %v with %d bytes, after a power loss %v with %d", name, exists, len(a), remains, len(b))
		}
	}
}

// A fault fails the n-th file system call, and remembers which one that was.
type fault struct {
	faultfs.Nth
	op   faultfs.Op
	name string
}

func (f *fault) inject(op faultfs.Op, name string) error {
	err := f.Inject(op, name)
	if err != nil {
		f.op, f.name = op, name
	}
	return err
}

// mustBeReported is true for a failed write to a file that the log needs.
func (f *fault) mustBeReported() bool {
	return f.Fired() && f.op.Mutates() && f.op != faultfs.Open && !isExpendable(f.name)
}

// eachFault calls run with n = 1, 2, … until it makes fewer than n calls.
func eachFault(t *testing.T, run func(*fault)) {
	var f *fault
	defer func() {
		if t.Failed() {
			t.Logf("the failed call was number %d: %s %s", f.N, cmp.Or(f.op, "none"), f.name)
		}
	}()
	for n := int64(1); f == nil || f.Fired() && !t.Failed(); n++ {
		f = &fault{Nth: faultfs.Nth{N: n}}
		run(f)
	}
}
