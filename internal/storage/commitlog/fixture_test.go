package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/record"
	"tidemark/test/harness/leaks"
	"tidemark/vfs"
)

// testLog is a log on an in-memory disk with what is known to be in it: the model that tests compare with.
type testLog struct {
	mem   *vfs.Mem
	fs    vfs.FS // mem, perhaps with faults
	cfg   Config
	nowMs int64
	log   *Log
	clean bool // how the log was closed last
	// logger is the log's; nil: silent
	logger        *slog.Logger
	start         int64
	tier          RemoteLogSource
	replicated    bool
	sole          bool // the only replica of a broker's partition
	buildIndexes  func(task func())
	point         int64 // recovery point in the checkpoint
	highWatermark int64 // in the checkpoint
	many          int   // so many files are synced by one sync of all; 0: none are
	stepsMinBytes int32 // Options.TimeStepsMinBytes; 1 covers every batch
	flushSlots    chan struct{}

	testJobs

	acked []row   // records that an append has acknowledged, by offset
	bases []int64 // base offsets of their batches
	seq   map[int64]int32
	later []func() // tasks put off, to run with "tick"
	hold  []held
}

// row is one record of the model.
type row struct {
	offset, ts int64
	value      string
}

// held is a slice in flight and the bytes it must give.
type held struct {
	slice     Slice
	want      []byte
	truncated bool // it must give ErrChanged instead
}

const testDir = "/data/t-0"

// cleanupT is a test, or a case of a property test.
type cleanupT interface {
	Cleanup(func())
	Error(args ...any)
}

// checkLeaksAfter fails the test if it leaves a reference on a segment, other than those of keepSlice.
func (w *testLog) checkLeaksAfter(t cleanupT) {
	t.Cleanup(func() {
		for i := range w.hold {
			w.hold[i].slice.Release()
		}
		if w.log != nil {
			if err := leaks.Check(w.log); err != nil {
				t.Error(err)
			}
		}
	})
}

func newTestLog(t cleanupT, cfg Config) *testLog {
	w := &testLog{mem: vfs.NewMem(), cfg: cfg, nowMs: 1_700_000_000_000, stepsMinBytes: 1, seq: make(map[int64]int32)}
	w.fs = w.mem
	w.checkLeaksAfter(t)
	w.mem.SetClock(w.clock)
	_ = w.mem.MkdirAll(testDir, 0o755)
	_ = w.mem.SyncDir("/data")
	_ = w.mem.SyncDir("/")
	return w
}

// syncAll is Options.SyncAll.
func (w *testLog) syncAll() (func() error, error) {
	if w.many == 0 {
		return nil, nil
	}
	whole, err := vfs.OpenWhole(w.fs, testDir)
	if err != nil {
		return nil, err
	}
	return whole.Sync, nil
}

func (w *testLog) clock() time.Time { return time.UnixMilli(w.nowMs) }

// smallConfig rolls and indexes often.
func smallConfig() Config {
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.SegmentIndexBytes, cfg.IndexIntervalBytes = 1000, 240, 150
	cfg.RetentionMs = -1
	cfg.MessageTimestampAfterMaxMs = 1 << 62
	return cfg
}

func (w *testLog) open() error {
	if w.log != nil && w.log.closed() && len(w.hold) == 0 {
		if err := leaks.Check(w.log); err != nil {
			return err
		}
	}
	syncAll, err := w.syncAll()
	if err != nil {
		return err
	}
	w.testJobs = testJobs{keys: new(keyindexer.Indexer)}
	kind := recovery.Standalone
	if w.replicated {
		kind = recovery.ReplicaKind(w.sole)
	}
	l, err := Open(Options{
		SyncAll: syncAll, SyncAllMinFiles: w.many, FlushSlots: w.flushSlots,
		FS: w.fs, Dir: testDir, Topic: "t", Config: w.cfg, Clock: w.clock, TopicID: kafka.UUID{1},
		TimeStepsMinBytes: w.stepsMinBytes, Tier: w.tier, Kind: kind, FindHoles: w.sole,
		LastRun: recovery.LastRun{RecoveryPoint: w.point, StartOffset: w.start, Clean: w.clean,
			HighWatermark: w.highWatermark, AppendsSynced: w.cfg.FlushMessages == 1},
		Save:  func() { w.point = w.log.RecoveryPoint() },
		Files: filecache.New(w.fs, 4), Pages: index.NewCache(64 << 10),
		After: func(_ time.Duration, task func()) { w.later = append(w.later, task) }, Logger: w.logger,
		DeferChecks: w.buildIndexes != nil, Changed: w.changed,
	})
	if err != nil {
		return err
	}
	w.log, w.clean = l, false
	l.Attach(Role{Leads: true, HasPeers: w.replicated && !w.sole})
	l.UpdateHighWatermark(l.EndOffset())
	return nil
}

// close ends the log in good order and keeps what the checkpoints would.
func (w *testLog) close() error {
	if err := w.log.Close(); err != nil {
		return err
	}
	w.clean, w.point, w.start = true, w.log.RecoveryPoint(), w.log.StartOffset()
	return nil
}

// kill ends the log as a killed process does. The checkpoints are a while old.
func (w *testLog) kill() {
	w.start = w.log.StartOffset()
	w.point = min(w.point, w.log.EndOffset())
	_ = w.log.Abandon()
}

// newBatch makes a batch as a producer sends it.
func newBatch(codec record.Codec, pid int64, seq int32, rows []row) []byte {
	o := record.DefaultBuilderOptions()
	o.Codec = codec
	if pid >= 0 {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence = pid, 0, seq
	}
	return buildBatch(o, rows)
}

func buildBatch(o record.BuilderOptions, rows []row) []byte {
	b := record.NewBuilder(o)
	for _, r := range rows {
		if err := b.Append(r.ts, []byte("k"), []byte(r.value), nil); err != nil {
			panic(err)
		}
	}
	return bytes.Clone(b.Bytes())
}

// append produces one batch; rows get their offsets.
func (w *testLog) append(codec record.Codec, pid int64, rows []row) (AppendInfo, error) {
	info, err := w.log.AppendAsLeader(newBatch(codec, pid, w.seq[pid], rows), AppendOptions{})
	if err != nil {
		return info, err
	}
	for i := range rows {
		rows[i].offset = info.BaseOffset + int64(i)
	}
	w.acked, w.bases = append(w.acked, rows...), append(w.bases, info.BaseOffset)
	if pid >= 0 {
		w.seq[pid] += int32(len(rows))
	}
	w.log.UpdateHighWatermark(w.log.EndOffset())
	return info, nil
}

// truncated drops the batches from the one that holds an offset on.
func (w *testLog) truncated(to int64) {
	w.markTruncatedSlices()
	if i, found := slices.BinarySearch(w.bases, to); !found && i > 0 && w.lastOffset(i-1) >= to {
		to = w.bases[i-1]
	}
	w.bases = slices.DeleteFunc(w.bases, func(base int64) bool { return base >= to })
	w.acked = slices.DeleteFunc(w.acked, func(r row) bool { return r.offset >= to })
}

// lastOffset is the last offset of the i-th batch.
func (w *testLog) lastOffset(i int) int64 {
	last := w.bases[i]
	for _, r := range w.acked {
		if r.offset >= last && (i+1 == len(w.bases) || r.offset < w.bases[i+1]) {
			last = r.offset
		}
	}
	return last
}

// readAll decodes all records from the log start offset on.
func readAll(l *Log) ([]row, error) { return readFrom(l, l.StartOffset()) }

func readFrom(l *Log, from int64) ([]row, error) {
	var out []row
	for offset := from; offset < l.EndOffset(); {
		s, err := l.Read(offset, ReadOptions{MaxBytes: 300, MinOneBatch: true, UpTo: l.EndOffset()})
		if err != nil {
			return out, err
		}
		data, err := s.Bytes()
		s.Release()
		if err != nil {
			return out, err
		}
		if len(data) == 0 {
			return out, nil
		}
		for {
			h, entry, rest, err := record.NextEntry(data)
			if errors.Is(err, record.ErrShort) {
				break
			}
			if err != nil {
				return out, err
			}
			data = rest
			rows, err := decodeRows(entry, offset)
			if err != nil {
				return out, err
			}
			out, offset = append(out, rows...), h.NextOffset()
		}
	}
	return out, nil
}

func decodeRows(entry []byte, from int64) ([]row, error) {
	if !record.ValidCRC(entry) {
		return nil, errors.New("a batch with a wrong checksum was served")
	}
	it, err := record.NewIterator(entry, record.IterOptions{})
	if err != nil {
		return nil, err
	}
	defer it.Close()
	var out []row
	for it.Next() {
		if r := it.Record(); r.Offset >= from {
			out = append(out, row{r.Offset, r.Timestamp, string(r.Value)})
		}
	}
	return out, it.Err()
}

// visible is the part of the model that a log with these bounds must serve.
func (w *testLog) visible(start, end int64) []row {
	var out []row
	for _, r := range w.acked {
		if r.offset >= start && r.offset < end {
			out = append(out, r)
		}
	}
	return out
}

// check compares the log with the model: records, and the lookup of every interesting time.
func (w *testLog) check() error {
	if err := w.checkOffsetOrder(); err != nil {
		return err
	}
	got, err := readAll(w.log)
	if err != nil {
		return fmt.Errorf("read all: %w", err)
	}
	want := w.visible(w.log.StartOffset(), w.log.EndOffset())
	if !slices.Equal(got, want) {
		return fmt.Errorf("records:\n got  %v\n want %v", got, want)
	}
	return w.checkTimes(want)
}

// checkOffsetOrder asserts the order that the comment of Log promises.
func (w *testLog) checkOffsetOrder() error {
	l := w.log
	hw, end := l.highWatermark.Load(), l.EndOffset()
	chain := []int64{l.FirstBaseOffset(), l.StartOffset(), l.LastStableOffset(hw), hw, end}
	if !slices.IsSorted(chain) || l.RecoveryPoint() > end || l.ActiveBaseOffset() > end {
		return fmt.Errorf("first base, start, last stable, high watermark, end: %v; recovery point %d, active base %d",
			chain, l.RecoveryPoint(), l.ActiveBaseOffset())
	}
	return nil
}

func (w *testLog) checkTimes(rows []row) error {
	times := []int64{0, 1 << 60}
	for _, r := range rows {
		times = append(times, r.ts, r.ts+1)
	}
	for _, ts := range times {
		if ts < 0 {
			continue
		}
		found, ok, err := w.log.OffsetForTime(ts, w.log.EndOffset(), nil)
		if err != nil {
			return fmt.Errorf("look up %d: %w", ts, err)
		}
		i := slices.IndexFunc(rows, func(r row) bool { return r.ts >= ts })
		if ok != (i >= 0) || ok && (found.Offset != rows[i].offset || found.Timestamp != rows[i].ts) {
			return fmt.Errorf("look up %d: %v %+v, records %v", ts, ok, found, rows)
		}
	}
	return nil
}

// keepSlice starts a read that is to be checked later.
func (w *testLog) keepSlice(offset int64) error {
	s, err := w.log.Read(offset, ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: w.log.EndOffset()})
	if err != nil {
		return err
	}
	data, err := s.Bytes()
	w.hold = append(w.hold, held{slice: s, want: data})
	return err
}

// markTruncatedSlices follows a truncation. The slices of segments that it has removed entirely stay readable.
func (w *testLog) markTruncatedSlices() {
	for i := range w.hold {
		h, v := &w.hold[i], w.log.view.Load()
		if s := h.slice; s.segment != nil && s.segment.LogName() == v.active().LogName() {
			h.truncated = h.truncated || s.Pos+int64(s.SizeBytes) > v.endPos
		}
	}
}

// checkSlices reads the slices in flight again and releases them.
func (w *testLog) checkSlices() error {
	defer func() { w.hold = nil }()
	for i := range w.hold {
		h := &w.hold[i]
		got, err := h.slice.Bytes()
		h.slice.Release()
		if h.truncated {
			if !errors.Is(err, ErrChanged) {
				return fmt.Errorf("truncated slice in flight: %v", err)
			}
			continue
		}
		if err != nil {
			return fmt.Errorf("slice in flight: %w", err)
		}
		if !bytes.Equal(got, h.want) {
			return errors.New("the bytes of a slice in flight have changed")
		}
	}
	return nil
}

// tick runs the tasks that were put off.
func (w *testLog) tick() {
	tasks := w.later
	w.later = nil
	for _, t := range tasks {
		t()
	}
}

// dump prints the directory: files with their sizes, and what is in the indexes.
func (w *testLog) dump() (string, error) {
	entries, err := w.mem.ReadDir(testDir)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "%s %d\n", e.Name(), info.Size())
		w.dumpIndex(&b, e.Name())
	}
	return b.String(), nil
}

func (w *testLog) dumpIndex(b *strings.Builder, name string) {
	base, kind, ok := layout.ParseFile(name)
	if !ok {
		return
	}
	o := index.Options{
		Files: filecache.New(w.mem, 1), Pages: index.NewCache(1 << 16),
		Name: filepath.Join(testDir, name), BaseOffset: base, ReadOnly: true,
	}
	switch kind {
	case layout.OffsetIndex:
		x := index.OpenOffsetIndex(o)
		for i := 0; ; i++ {
			e, err := x.Entry(i)
			if err != nil || e.Pos == 0 {
				return
			}
			fmt.Fprintf(b, "  %d at %d\n", e.Offset, e.Pos)
		}
	case layout.TimeIndex:
		x := index.OpenTimeIndex(o)
		for i := 0; ; i++ {
			e, err := x.Entry(i)
			if err != nil || e.Timestamp == 0 {
				return
			}
			fmt.Fprintf(b, "  %d -> %d\n", e.Timestamp, e.Offset)
		}
	}
}

// crash makes the log after a power loss: keep is the chance that a byte not synced is there all the same.
func (w *testLog) crash(rng *rand.Rand, keep float64) *testLog {
	after := *w
	after.mem = w.mem.CrashClone(rng, keep)
	after.fs, after.log, after.clean, after.hold, after.later = after.mem, nil, false, nil, nil
	after.mem.SetClock(after.clock)
	after.acked, after.bases = slices.Clone(w.acked), slices.Clone(w.bases)
	return &after
}
