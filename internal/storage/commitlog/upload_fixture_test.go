package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"sync"
	"testing"

	"tidemark/internal/storage/commitlog/internal/replay"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier/upload"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// uploads is a RemoteLogSource that keeps the uploads of a log in memory.
type uploads struct {
	unknown bool
	copies  []keptUpload
}

type keptUpload struct {
	base, next    int64
	log, snapshot []byte
	epochs        []checkpoint.EpochEntry // of the uploaded file
}

func (s *uploads) RemoteLog(EpochHistory) (RemoteLog, error) {
	c := RemoteLog{Highest: -1}
	if s.unknown {
		return c, ErrTierUnknown
	}
	for _, one := range s.copies {
		c.Segments, c.Highest = append(c.Segments, segment.Remote{Base: one.base, Next: one.next}), one.next-1
	}
	return c, nil
}

// uploadLog is a tiered log with all that was ever written to it.
type uploadLog struct {
	*testLog
	t       *testing.T
	uploads *uploads
	epoch   int32
	history []record.Batch // as stored
}

func tieredConfig() Config {
	cfg := smallConfig()
	cfg.RemoteStorageEnable, cfg.LocalRetentionBytes = true, 0
	return cfg
}

func newUploadLog(t *testing.T) *uploadLog {
	w := &uploadLog{testLog: newTestLog(t, tieredConfig()), t: t, uploads: new(uploads)}
	w.tier = w.uploads
	must.Succeed(t, w.open())
	return w
}

// fourEpochs returns a log with the inactive segments 0, 3, 6 and 9, each in its own epoch and with its own producer,
// and an active one with the offset 12.
func fourEpochs(t *testing.T) *uploadLog {
	w := newUploadLog(t)
	for pid := range int64(4) {
		w.epoch = int32(pid) + 1
		for range 3 {
			w.write(pid, false)
		}
		must.Succeed(t, w.log.Roll())
	}
	w.write(-1, false)
	return w
}

func (w *uploadLog) store(batch []byte, origin Origin) {
	w.t.Helper()
	info, err := w.log.AppendAsLeader(bytes.Clone(batch), AppendOptions{LeaderEpoch: w.epoch, Origin: origin})
	must.Succeed(w.t, err)
	stored := record.Batch(bytes.Clone(batch))
	stored.SetBaseOffset(info.BaseOffset)
	stored.SetLeaderEpoch(w.epoch)
	w.history = append(w.history, stored)
	w.log.UpdateHighWatermark(w.log.EndOffset())
}

func (w *uploadLog) builder(pid int64) record.BuilderOptions {
	o := record.DefaultBuilderOptions()
	if pid >= 0 {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence = pid, 0, w.seq[pid]
	}
	return o
}

// write appends a batch of one record, so that the history has the batch of each offset at that index.
func (w *uploadLog) write(pid int64, transactional bool) {
	w.t.Helper()
	o := w.builder(pid)
	o.Transactional = transactional
	b := record.NewBuilder(o)
	must.Succeed(w.t, b.Append(w.nowMs, nil, bytes.Repeat([]byte{'v'}, 100), nil))
	w.store(b.Bytes(), OriginClient)
	w.seq[pid]++
}

func (w *uploadLog) abort(pid int64) {
	w.t.Helper()
	marker, err := record.EndTxnMarker(w.builder(pid), w.nowMs, record.EndTxn{})
	must.Succeed(w.t, err)
	w.store(marker, OriginCoordinator)
}

func sectionBytes(t *testing.T, r *io.SectionReader) []byte {
	t.Helper()
	data, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	must.Succeed(t, err)
	return data
}

func (w *uploadLog) nextUpload(from int64) *upload.Segment {
	w.t.Helper()
	u, err := w.preparer.Next(w.t.Context(), w.log, w.keys, from, w.log.LastStableOffset(w.log.EndOffset()))
	must.Succeed(w.t, err)
	return u
}

// upload copies up to n segments, and compares each with the history.
func (w *uploadLog) upload(n int) {
	w.t.Helper()
	for ; n > 0; n-- {
		backlog, err := w.log.UploadBacklog()
		must.Succeed(w.t, err)
		u := w.nextUpload(backlog.From)
		if u == nil {
			return
		}
		one := keptUpload{base: u.Base, next: u.Next, log: sectionBytes(w.t, u.Log), snapshot: u.Snapshot}
		u.Release()
		one.epochs, err = checkpoint.ParseEpochs("upload", u.EpochFile)
		must.Succeed(w.t, err)
		if !bytes.Equal(one.log, slices.Concat(w.history[u.Base:u.Next]...)) {
			w.t.Fatalf("the upload of segment %d has other bytes than were written", u.Base)
		}
		producers, err := producerstate.DecodeSnapshot(u.Snapshot)
		must.Succeed(w.t, errors.Join(err, w.checkProducers(producers, u.Next)))
		w.uploads.copies = append(w.uploads.copies, one)
	}
}

func (w *uploadLog) retain() int {
	w.t.Helper()
	n, err := w.log.DeleteOldSegments(w.clock())
	must.Succeed(w.t, err)
	return n
}

// offload copies up to n segments, and lets retention run.
func (w *uploadLog) offload(n int) {
	w.t.Helper()
	w.upload(n)
	w.retain()
}

// replay returns the producers after the history up to end.
func (w *uploadLog) replay(end int64) *producerstate.Manager {
	m := producerstate.New(producerstate.Options{ExpirationMs: math.MaxInt64}, nil)
	for _, batch := range w.history[:end] {
		h, err := record.ParseHeader(batch)
		must.Succeed(w.t, err)
		r := replay.Replayer{Producers: m}
		must.Succeed(w.t, r.Batch(h, func() ([]byte, error) { return batch, nil }, nil))
	}
	m.UpdateHighWatermark(end)
	return m
}

// checkProducers compares what a snapshot keeps of each producer.
func (w *uploadLog) checkProducers(got []producerstate.Entry, end int64) error {
	kept := func(entries []producerstate.Entry) map[int64]string {
		out := map[int64]string{}
		for _, e := range entries {
			last, _ := e.LastBatch()
			out[e.ProducerID] = fmt.Sprintf("%+v, open at %d", last, e.CurrentTxnFirstOffset)
		}
		return out
	}
	if got, want := kept(got), kept(w.replay(end).ActiveProducers()); !reflect.DeepEqual(got, want) {
		return fmt.Errorf("producers at offset %d:\n got  %v\n want %v", end, got, want)
	}
	return nil
}

// checkLog compares a log with the history: each offset from start on has its epoch, and is local or uploaded.
func (w *uploadLog) checkLog(l *Log, start int64) error {
	end := l.EndOffset()
	copied, _ := w.uploads.RemoteLog(EpochHistory{})
	if l.StartOffset() > start || coveredTo(copied.Segments, start) < l.LocalStartOffset() {
		return fmt.Errorf("records from %d on are lost: the log starts at %d, locally at %d, copies %v",
			start, l.StartOffset(), l.LocalStartOffset(), copied.Segments)
	}
	for offset := start; offset < end; offset++ {
		if h, _ := record.ParseHeader(w.history[offset]); l.EpochAt(offset) != h.LeaderEpoch {
			return fmt.Errorf("offset %d has the epoch %d, but the log knows %v", offset, h.LeaderEpoch, l.Epochs())
		}
		if offset < l.LocalStartOffset() {
			continue
		}
		s, err := l.Read(offset, ReadOptions{MinOneBatch: true, UpTo: end})
		if err != nil {
			return err
		}
		data, err := s.Bytes()
		s.Release()
		if err != nil || !bytes.Equal(data, w.history[offset]) {
			return fmt.Errorf("offset %d has other bytes than were written: %w", offset, err)
		}
	}
	if l.StartOffset() > 0 {
		return nil // a log may forget the producers of deleted records
	}
	l.UpdateHighWatermark(end)
	stable, open := w.replay(end).FirstUnstableOffset()
	if !open {
		stable = end
	}
	if l.LastStableOffset(end) != stable {
		return fmt.Errorf("the last stable offset is %d, want %d", l.LastStableOffset(end), stable)
	}
	return w.checkProducers(l.ActiveProducers(), end)
}

func (w *uploadLog) wantOffsets(start, localStart, end int64) {
	w.t.Helper()
	got := []int64{w.log.StartOffset(), w.log.LocalStartOffset(), w.log.EndOffset()}
	if want := []int64{start, localStart, end}; !slices.Equal(got, want) {
		w.t.Fatalf("start, local start and end: %v, want %v", got, want)
	}
}

// restart stops the log cleanly, changes its files and opens it.
func (w *uploadLog) restart(change func()) {
	w.t.Helper()
	must.Succeed(w.t, w.close())
	w.tick()
	change()
	must.Succeed(w.t, w.open())
}

func (w *uploadLog) removeFiles(suffix string) {
	w.t.Helper()
	entries, err := w.mem.ReadDir(testDir)
	must.Succeed(w.t, err)
	for _, e := range entries {
		if _, kind, _ := layout.ParseFile(e.Name()); kind == suffix {
			must.Succeed(w.t, w.mem.Remove(testDir+"/"+e.Name()))
		}
	}
}

func (w *uploadLog) flipByte(base int64, suffix string, at int) {
	w.t.Helper()
	name := testDir + "/" + layout.FileName(base, suffix)
	data, err := vfs.ReadFile(w.mem, name)
	must.Succeed(w.t, err)
	data[at] ^= 1
	f, err := w.mem.OpenFile(name, os.O_RDWR, 0)
	must.Succeed(w.t, err)
	_, err = f.WriteAt(data, 0)
	must.Succeed(w.t, errors.Join(err, f.Close()))
}

// afterCrash opens what a power loss (keep 0) or a kill (keep 1) leaves at this moment.
func (w *testLog) afterCrash(keep float64) (*Log, error) {
	after := w.crash(rand.New(rand.NewPCG(1, 2)), keep)
	err := after.open()
	return after.log, err
}

// atEachSync calls check before each call that makes something durable, renames it or removes it.
func (w *testLog) atEachSync(check func(op faultfs.Op, name string)) {
	var mu sync.Mutex // several files are synced at a time
	w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.Sync || op == faultfs.SyncDir || op == faultfs.Rename || op == faultfs.Remove {
			mu.Lock()
			defer mu.Unlock()
			check(op, name)
		}
		return nil
	}))
}
