package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs/faultfs"
)

// TestLookupsAgainstScan does to random logs all that can happen to a log. After each step, lookups and spans must
// agree with a scan of the files, and a lookup may read only a bounded number of bytes. [history] has the exemptions.
func TestLookupsAgainstScan(t *testing.T) {
	eachLookupModel(t, 8, 120, func(m *lookupModel) {
		m.write()
		for range 30 {
			step := pick(m.rng, lookupSteps...)
			m.nowMs += 1000
			step(m)
			if m.rng.IntN(4) > 0 { // otherwise the next step meets segments that nothing has used yet
				m.examine(&m.log.Reader, m.histories)
			}
		}
	})
}

var lookupSteps = []func(*lookupModel){
	(*lookupModel).write, (*lookupModel).write, (*lookupModel).write, (*lookupModel).write,
	(*lookupModel).writeBesideLookups, (*lookupModel).truncateBesideLookups, (*lookupModel).fillDisk,
	(*lookupModel).roll, (*lookupModel).compact, (*lookupModel).truncate, (*lookupModel).deleteRecords,
	(*lookupModel).scrub, (*lookupModel).readOffline, (*lookupModel).restart, (*lookupModel).restart,
	(*lookupModel).crashAndRecover, (*lookupModel).corruptSummary, (*lookupModel).keepSummaries,
}

// TestFirstLookupStopsAtItsResult opens files as Kafka leaves them. Opening reads only the last segment, for the log
// end, and the first lookup reads no segment after its result.
func TestFirstLookupStopsAtItsResult(t *testing.T) {
	eachLookupModel(t, 4, 40, func(m *lookupModel) {
		m.burstBytes = min(m.burstBytes, 300<<10)
		for range 6 {
			m.write()
			m.roll()
		}
		m.write()
		for i := range 8 {
			must.Succeed(m.t, m.close())
			m.removeOwnFiles()
			m.meter.take()
			var r *Reader
			if i%2 == 0 {
				r = m.openOffline()
			} else {
				must.Succeed(m.t, m.open())
				r = &m.log.Reader
			}
			for base, read := range m.meter.take() {
				if base != r.ActiveBaseOffset() {
					m.t.Fatalf("round %d: opening read %+v of segment %d", i, read, base)
				}
			}
			q := m.ask(r, lookup{ts: m.someTime(), upTo: r.EndOffset()})
			m.checkLookup(q, 0, nil)
			want, ok := m.truth.first(q.ts, 0)
			for base, read := range q.read {
				if ok && base > want.segment {
					m.t.Fatalf("round %d: %v, in segment %d, read %+v of segment %d", i, q, want.segment, read, base)
				}
			}
			if i%2 == 0 {
				must.Succeed(m.t, errors.Join(r.Close(), m.open()))
			}
		}
	})
}

// lookupModel is a log whose reads are counted, and whose truth is a scan of its files.
type lookupModel struct {
	*testLog
	t          *testing.T
	rng        *rand.Rand
	traffic    *traffic
	meter      *meter
	disk       *fullDisk
	truth      scannedLog
	histories  histories
	burstBytes int              // the most that one step writes
	follower   bool             // how the next batches are appended
	summaries  map[int64][]byte // as they were at some earlier time
}

// eachLookupModel runs a test on new logs with random configs: a few with -short, and otherwise many.
func eachLookupModel(t *testing.T, few, many int, test func(*lookupModel)) {
	for seed := range trial.Seeds(t, trial.Count(many, few)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 0))
			cfg := smallConfig()
			cfg.SegmentBytes = pick[int32](rng, 700<<10, 3<<20, 16<<20)
			cfg.SegmentIndexBytes, cfg.SegmentMs = 1<<20, math.MaxInt64
			cfg.IndexIntervalBytes = pick[int32](rng, 0, 100, 4096, 4096, 50_000, 1<<20, math.MaxInt32)
			cfg.Preallocate = cfg.SegmentBytes < 1<<20 && rng.IntN(3) == 0
			if rng.IntN(12) == 0 {
				cfg.MessageTimestampType = record.LogAppendTime
			}
			m := &lookupModel{
				testLog: newTestLog(t, cfg), t: t, rng: rng, traffic: newTraffic(rng), histories: histories{},
				burstBytes: pick(rng, 60<<10, 600<<10, 3<<20), summaries: make(map[int64][]byte),
			}
			m.stepsMinBytes = pick[int32](rng, 0, 1)
			t.Logf("segment.bytes %d, index.interval.bytes %d", cfg.SegmentBytes, cfg.IndexIntervalBytes)
			m.mount()
			must.Succeed(t, m.open())
			defer func() { _ = m.log.Abandon() }()
			test(m)
		})
	}
}

func (m *lookupModel) mount() {
	m.disk = &fullDisk{mem: m.mem, room: true}
	m.meter = &meter{FS: faultfs.Wrap(m.mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if m.disk.room { // only one goroutine may use the disk's counter
			return nil
		}
		return m.disk.Inject(op, name)
	}))}
	m.fs = m.meter
}

// did ends a step: it logs it, and scans the files again.
func (m *lookupModel) did(format string, args ...any) {
	m.t.Helper()
	must.Succeed(m.t, m.truth.scan(m.mem))
	var sizes []string
	for _, s := range m.truth.segments {
		sizes = append(sizes, fmt.Sprintf("%d:%d", s.base, s.size))
	}
	m.t.Logf("%s; offsets %d to %d in %v", fmt.Sprintf(format, args...), m.log.StartOffset(), m.log.EndOffset(), sizes)
	maps.DeleteFunc(m.histories, func(base int64, _ *history) bool {
		return !slices.ContainsFunc(m.truth.segments, func(s scannedSegment) bool { return s.base == base })
	})
}

func (m *lookupModel) write() {
	if m.rng.IntN(3) == 0 {
		m.traffic.changeHabits()
		m.follower = m.rng.IntN(3) == 0
	}
	must.Succeed(m.t, m.appendBytes(m.rng.IntN(m.burstBytes)))
	m.did("write %s, %+v, transactions %d, follower %v", m.traffic.order.name, m.traffic.sizes,
		m.traffic.txnBatches, m.follower)
}

func (m *lookupModel) appendBytes(n int) error {
	for calls := 0; n > 0 && calls < 6000; calls++ {
		var info AppendInfo
		var err error
		if m.follower {
			info, err = m.log.AppendAsFollower(m.fetched())
			m.histories.of(m.log.ActiveBaseOffset()).loose = true
		} else {
			batch, _ := m.traffic.batch()
			var o AppendOptions
			if record.Batch(batch).IsControl() {
				o.Origin = OriginCoordinator
			}
			info, err = m.log.AppendAsLeader(batch, o)
		}
		if err != nil {
			return err
		}
		m.log.UpdateHighWatermark(m.log.EndOffset())
		n -= info.SizeBytes
	}
	return nil
}

// fetched returns some batches as a leader sends them.
func (m *lookupModel) fetched() []byte {
	var all []byte
	next := m.log.EndOffset()
	for n := pick(m.rng, 1, 3, 60); n > 0 && len(all) < 100<<10; n-- {
		batch, records := m.traffic.batch()
		binary.BigEndian.PutUint64(batch, uint64(next))
		binary.BigEndian.PutUint32(batch[12:], 0) // the leader epoch
		all, next = append(all, batch...), next+int64(records)
	}
	return all
}

// beside runs queries on some goroutines while change runs. Each goroutine asks at least once.
func (m *lookupModel) beside(goroutines int, upTo func() int64, withMax bool, change func() error) []lookup {
	times := make([]int64, 64)
	for i := range times {
		times[i] = pick(m.rng, m.someTime(), m.traffic.clockMs+m.rng.Int64N(minuteMs))
	}
	asked := make([][]lookup, goroutines)
	var done atomic.Bool
	var readers sync.WaitGroup
	for g := range asked {
		readers.Go(func() {
			for i := g; len(asked[g]) == 0 || !done.Load() && len(asked[g]) < 1000; i++ {
				q := lookup{max: withMax && i%7 == 0, ts: times[i%len(times)], upTo: upTo()}
				asked[g] = append(asked[g], m.ask(&m.log.Reader, q))
			}
		})
	}
	err := change()
	done.Store(true)
	readers.Wait()
	must.Succeed(m.t, err)
	return slices.Concat(asked...)
}

func (m *lookupModel) writeBesideLookups() {
	active, n := m.log.ActiveBaseOffset(), m.rng.IntN(min(m.burstBytes, 500<<10))
	asked := m.beside(1, m.log.EndOffset, true, func() error { return m.appendBytes(n) })
	m.did("write beside lookups")
	h := m.histories
	if m.log.ActiveBaseOffset() != active {
		h = nil // a roll reads too, and the meter cannot tell who reads
	}
	for _, q := range asked {
		m.checkLookup(q, m.log.StartOffset(), h)
	}
}

// truncateBesideLookups writes and truncates above the current log end, so that the results below it stay the same.
func (m *lookupModel) truncateBesideLookups() {
	end := m.log.EndOffset()
	asked := m.beside(3, func() int64 { return end }, false, func() error {
		for range 3 {
			if err := m.appendBytes(m.rng.IntN(150 << 10)); err != nil {
				return err
			}
			if err := m.truncateTo(end + m.rng.Int64N(m.log.EndOffset()-end+1)); err != nil {
				return err
			}
		}
		return nil
	})
	m.did("write and truncate beside lookups")
	for _, q := range asked {
		m.checkLookup(q, m.log.StartOffset(), nil)
	}
}

func (m *lookupModel) truncateTo(offset int64) error {
	err := m.log.TruncateTo(offset)
	m.point = min(m.point, m.log.RecoveryPoint())
	m.histories.of(m.log.ActiveBaseOffset()).loose = true // a block may keep the timestamps of what was cut
	return err
}

func (m *lookupModel) truncate() {
	end := m.log.EndOffset()
	offset := max(m.someOffset(&m.log.Reader), end-pick(m.rng, 3, 300, end))
	held := m.rng.IntN(2) == 0 && offset > m.log.StartOffset()
	if held {
		if err := m.keepSlice(offset - 1); !errors.Is(err, ErrCorruptMessage) {
			must.Succeed(m.t, err)
		}
	}
	must.Succeed(m.t, m.truncateTo(offset))
	m.markTruncatedSlices()
	must.Succeed(m.t, m.checkSlices())
	m.did("truncate to %d, held %v", offset, held)
}

// fillDisk appends until the disk rejects a write, whichever file that hits.
func (m *lookupModel) fillDisk() {
	first := m.log.ActiveBaseOffset()
	m.disk.room, m.disk.calls, m.disk.n = false, 0, 1+m.rng.IntN(100)
	err := m.appendBytes(m.burstBytes)
	m.disk.room = true
	if !errors.Is(err, ErrDiskFull) {
		must.Succeed(m.t, err)
	}
	m.did("fill the disk: %v", err)
	for _, s := range m.truth.segments {
		if s.base >= first { // there may have been no room for the seal or the summary
			h := m.histories.of(s.base)
			h.unclean, h.loose, h.exempt = true, true, h.exempt+1
		}
	}
}

func (m *lookupModel) roll() {
	must.Succeed(m.t, m.log.Roll())
	if m.rng.IntN(2) == 0 {
		m.point = m.log.RecoveryPoint()
	}
	m.did("roll")
}

// deleteRecords often removes just the record with the largest timestamp, which leaves a gap in the time index.
func (m *lookupModel) deleteRecords() {
	start := m.log.StartOffset()
	offset := start + (m.someOffset(&m.log.Reader)-start)/2
	if ahead, ok := m.truth.first(m.truth.largest(offset), start); ok && m.rng.IntN(2) == 0 {
		offset = min(ahead.offset+1, m.log.EndOffset())
	}
	must.Succeed(m.t, m.log.SetStartOffset(offset))
	if m.rng.IntN(2) == 0 {
		_, err := m.log.DeleteOldSegments(m.clock())
		must.Succeed(m.t, err)
		m.tick()
	}
	m.did("delete records")
}

// compact replaces one or two segments with some of their batches, through the calls that the cleaner uses.
func (m *lookupModel) compact() {
	segments := m.log.view.Load().segments
	if len(segments) < 2 {
		return
	}
	i := m.rng.IntN(len(segments) - 1)
	old := segments[i:min(i+1+m.rng.IntN(2), len(segments)-1)]
	fresh, err := m.log.NewReplacement(old[0].BaseOffset(), segment.CleanedSuffix)
	must.Succeed(m.t, err)
	kept, pos := pick(m.rng, 0, 30, 90, 100), int64(0)
	for _, s := range m.truth.segments[i:][:len(old)] {
		data := m.readFile(layout.FileName(s.base, layout.Log))
		for _, b := range s.batches {
			if m.rng.IntN(100) >= kept {
				continue
			}
			h, err := record.ParseHeader(data[b.pos:])
			must.Succeed(m.t, err)
			must.Succeed(m.t, fresh.Append(data[b.pos:][:b.size], segment.BatchOf(h, pos)))
			pos += b.size
		}
	}
	modified, err := old[len(old)-1].LastModified()
	must.Succeed(m.t, errors.Join(err, fresh.Finish(), fresh.SetLastModified(modified)))
	must.Succeed(m.t, m.log.Commit(logview.Edit{Old: old, New: []*segment.Segment{fresh.Segment}}))
	m.tick()
	m.histories[fresh.BaseOffset()] = &history{loose: true}
	m.did("compact %d segments from %d to %d%%", len(old), fresh.BaseOffset(), kept)
}

func (m *lookupModel) scrub() {
	for done := false; !done; {
		var err error
		_, done, err = m.testLog.scrub(pick[int64](m.rng, 100<<10, 1<<30))
		must.Succeed(m.t, err)
		done = done || m.rng.IntN(10) == 0
	}
	m.did("scrub")
}

func (m *lookupModel) openOffline() *Reader {
	r, err := OpenReader(Options{FS: m.fs, Dir: testDir, Topic: "t", Config: m.cfg,
		LastRun: recovery.LastRun{StartOffset: m.log.StartOffset()}})
	must.Succeed(m.t, err)
	return r
}

// readOffline examines the files as a tool does. A tool checks the indexes itself, and builds no summaries at first, so
// only clean segments have a bound.
func (m *lookupModel) readOffline() {
	m.t.Log("read offline")
	r := m.openOffline()
	defer r.Close()
	h := histories{}
	for i, s := range m.truth.segments {
		h[s.base] = &history{loose: m.histories.of(s.base).loose, exempt: firstUses - 1}
		if m.histories.of(s.base).unclean || i == len(m.truth.segments)-1 {
			h[s.base] = &history{loose: true, exempt: math.MaxInt}
		}
	}
	m.examine(r, h)
}

func (m *lookupModel) restart() {
	m.histories.of(m.log.ActiveBaseOffset()).unclean = true // it gets no seal, even if the next startup rolls it
	// A startup that settles undecided offsets rewrites transaction indexes, which outdates their seals.
	if len(m.log.undecided()) > 0 {
		for _, s := range m.truth.segments {
			m.histories.of(s.base).unclean = true
		}
	}
	must.Succeed(m.t, m.close())
	m.did("stop")
	m.corruptFiles()
	if m.rng.IntN(3) == 0 {
		m.readOffline()
	}
	if m.rng.IntN(4) == 0 {
		m.cfg.IndexIntervalBytes = pick[int32](m.rng, 0, 4096, 1<<20)
	}
	m.reopen("start")
}

func (m *lookupModel) crashAndRecover() {
	how := "kill"
	if m.rng.IntN(2) == 0 {
		after := m.crash(m.rng, pick(m.rng, 0, 0.5, 0.999))
		m.kill()
		after.start, after.point, after.log = m.start, m.point, m.log
		m.testLog, how = after, "power loss"
		m.mount()
	} else {
		m.kill()
	}
	m.later = nil
	m.did("%s", how)
	m.corruptFiles()
	for _, s := range m.truth.segments {
		m.histories[s.base] = &history{unclean: true, loose: true}
	}
	m.reopen("recover")
}

func (m *lookupModel) reopen(how string) {
	must.Succeed(m.t, m.open())
	m.point = m.log.RecoveryPoint()
	m.did("%s", how)
	m.histories.inherit(m.truth.segments)
	m.histories.of(m.log.ActiveBaseOffset()).unclean = true // it is sealed only if it happens to be checked in full
}
