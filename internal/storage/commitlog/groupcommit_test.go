package commitlog

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// commitModel drives a log with group commit at random, and checks what a power loss leaves after each step.
type commitModel struct {
	*testLog
	t         *testing.T
	rng       *rand.Rand
	durable   int64 // the acknowledgments so far promise the records below this offset
	full      bool
	syncError error
	syncs     atomic.Int64
	afterSync func()
}

func newCommitModel(t *testing.T, seed uint64, flushMessages int64) *commitModel {
	m := &commitModel{testLog: newTestLog(t, smallConfig()), t: t, rng: rand.New(rand.NewPCG(seed, 0))}
	m.cfg.FlushMessages, m.cfg.SegmentBytes = flushMessages, 4000
	m.flushSlots, m.replicated, m.fs = make(chan struct{}, 1), seed%2 == 1, faultfs.Wrap(m.mem, m)
	m.launch()
	return m
}

func (m *commitModel) Inject(op faultfs.Op, _ string) error {
	switch {
	case op == faultfs.WriteAt && m.full:
		return syscall.ENOSPC
	case op == faultfs.Sync || op == faultfs.SyncDir:
		m.syncs.Add(1)
		return m.syncError
	}
	return nil
}

func (m *commitModel) launch() {
	must.Succeed(m.t, m.open())
	m.log.o.Background = func(task func()) { m.later = append(m.later, task) }
	m.log.o.Metrics.Flushed = func(time.Duration) {
		if task := m.afterSync; task != nil {
			m.afterSync = nil
			task()
		}
	}
}

func (m *commitModel) produce() {
	rows := make([]row, 1+m.rng.IntN(2))
	for i := range rows {
		rows[i] = row{ts: m.nowMs + m.rng.Int64N(100), value: fmt.Sprint(m.rng.Int(), strings.Repeat("x", m.rng.IntN(300)))}
	}
	_, err := m.append(record.None, -1, rows)
	if !m.full {
		must.Succeed(m.t, err)
	}
}

func (m *commitModel) flush() { must.Succeed(m.t, m.log.FlushIfDue()) }

func (m *commitModel) step() {
	switch m.rng.IntN(16) {
	case 0:
		m.flush()
	case 1, 2:
		m.afterSync = m.produce
		m.flush()
		m.afterSync = nil
	case 3:
		m.tick()
	case 4:
		m.point = m.log.RecoveryPoint()
	case 5:
		must.Succeed(m.t, m.log.TruncateReplica(max(m.log.EndOffset()-m.rng.Int64N(8), 0), false))
		m.truncated(m.log.EndOffset())
		m.durable, m.point = min(m.durable, m.log.EndOffset()), min(m.point, m.log.RecoveryPoint())
	case 6:
		m.kill()
		m.launch()
	case 7:
		m.full = true
		m.produce()
		m.flush()
		m.full = false
	default:
		m.produce()
	}
}

func (m *commitModel) simulate(acknowledge func(*Log) int64) error {
	for step := range 60 {
		m.step()
		m.durable = max(m.durable, acknowledge(m.log)-(m.cfg.FlushMessages-1))
		after := m.crash(m.rng, []float64{0, 0.5, 0.9}[m.rng.IntN(3)])
		for _, s := range m.log.view.Load().segments { // journaling file systems keep new names in order
			if _, err := after.mem.Stat(s.LogName()); err != nil && m.cfg.FlushMessages > 1 {
				must.Succeed(m.t, vfs.WriteFileAtomic(after.mem, s.LogName(), nil))
			}
		}
		must.Succeed(m.t, after.open())
		got, err := readAll(after.log)
		if want := m.visible(0, m.durable); !slices.Equal(got[:min(len(got), len(want))], want) {
			return errors.Join(fmt.Errorf("step %d: %d of %d records survive", step, len(got), len(want)), err)
		}
		must.Succeed(m.t, after.checkContinues())
	}
	return nil
}

func ackLimitOf(l *Log) int64 {
	limit, _ := l.AckLimit()
	return limit
}

func TestGroupCommitSurvivesPowerLoss(t *testing.T) {
	for seed := range trial.Seeds(t, 16) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			must.Succeed(t, newCommitModel(t, seed, []int64{1, 1, 5, math.MaxInt64}[seed/2%4]).simulate(ackLimitOf))
		})
	}
}

func TestPowerLossRevealsAnEarlyAcknowledgment(t *testing.T) {
	for _, flushMessages := range []int64{1, 5} {
		if newCommitModel(t, 1, flushMessages).simulate((*Log).EndOffset) == nil {
			t.Errorf("flush.messages=%d: acknowledging up to the log end lost no records", flushMessages)
		}
	}
}

// The roll comes before a flush is due, and its own flush has not run yet.
func TestGroupCommitSyncsARolledSegment(t *testing.T) {
	m := newCommitModel(t, 0, 3)
	m.produce()
	must.Succeed(t, m.log.Roll())
	for range 3 {
		m.produce()
	}
	m.flush()
	after := m.crash(m.rng, 0)
	must.Succeed(t, after.open())
	got := must.Value(readAll(after.log))
	if want := m.visible(0, m.log.EndOffset()); !slices.Equal(got, want) {
		t.Errorf("%d of %d records survive", len(got), len(want))
	}
}

func TestAppendsShareOneSync(t *testing.T) {
	for flushMessages, want := range map[int64]int64{1: 1, math.MaxInt64: 0} {
		m := newCommitModel(t, 0, flushMessages)
		m.produce()
		m.flush()
		m.syncs.Store(0)
		for range 4 {
			m.produce()
		}
		m.flush()
		m.flush()
		if got := m.syncs.Load(); got != want || ackLimitOf(m.log) != m.log.EndOffset() {
			t.Errorf("flush.messages=%d: %d syncs, want %d; limit %d", flushMessages, got, want, ackLimitOf(m.log))
		}
	}
}

func TestFailedGroupCommitIsFinal(t *testing.T) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		for _, flush := range []func(*Log) error{(*Log).FlushIfDue, (*Log).Roll} {
			m := newCommitModel(t, 0, 1)
			m.produce()
			m.syncError = cause
			first := flush(m.log)
			m.syncError = nil
			m.log.UpdateConfig(smallConfig())
			for _, err := range []error{first, m.log.FlushIfDue(), m.log.Flush(), m.log.Close()} {
				if limit, due := m.log.AckLimit(); !errors.Is(err, cause) || limit != 0 || due {
					t.Errorf("after %v: error %v, limit %d, flush due %v", cause, err, limit, due)
				}
			}
		}
	}
}

func TestAckLimitIsIndependentOfTheRecoveryPoint(t *testing.T) {
	m := newCommitModel(t, 0, 1)
	m.produce()
	must.Succeed(t, m.log.SetStartOffset(m.log.EndOffset()))
	if got := ackLimitOf(m.log); got != 0 {
		t.Errorf("the log start offset has raised the limit to %d", got)
	}
	m.produce()
	must.Succeed(t, m.log.NoteEpoch(3))
	m.full = true
	m.flush()
	if ackLimitOf(m.log) != m.log.EndOffset() {
		t.Errorf("without space for the leader epochs, the limit stays at %d", ackLimitOf(m.log))
	}
}

func TestFlippedBitIsNotATornWrite(t *testing.T) {
	m := newCommitModel(t, 0, 1)
	m.produce()
	m.produce()
	m.flush()
	end := m.log.EndOffset()
	m.kill()
	must.Succeed(t, m.mem.FlipBit(segmentPath(0, layout.Log), 70, 0))
	m.launch()
	if m.log.EndOffset() != end {
		t.Errorf("log end offset %d, want %d", m.log.EndOffset(), end)
	}
}

// A sector that the disk zeroed after the sync looks the same as one that was never written.
func TestTornWriteIsKeptAndLogged(t *testing.T) {
	m := newCommitModel(t, 0, 1)
	for range 3 {
		_, err := m.append(record.None, -1, []row{{ts: m.nowMs, value: strings.Repeat("x", 1000)}})
		must.Succeed(t, err)
	}
	m.flush()
	m.kill()
	m.overwrite(t, segmentPath(0, layout.Log), batchlog.SectorBytes, make([]byte, batchlog.SectorBytes))
	want, err := vfs.ReadFile(m.mem, segmentPath(0, layout.Log))
	must.Succeed(t, err)
	var logged strings.Builder
	m.logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelError}))
	m.launch()
	kept, err := vfs.ReadFile(m.mem, m.log.path("cut-00000000000000000000.log.0"))
	if err != nil || string(kept) != string(want) || !strings.Contains(logged.String(), "acknowledged") {
		t.Errorf("kept %d of %d bytes: %v; logged %s", len(kept), len(want), err, &logged)
	}
}
