package commitlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// lateLog has two segments of n groups. A group has 20 offsets and about 72 KB: an aborted transaction, one batch with
// the timestamp t0 plus its offset, and late batches. Background index builds are queued in w.later.
func lateLog(t *testing.T, n int64) *testLog {
	cfg := DefaultConfig()
	cfg.SegmentIndexBytes, cfg.SegmentMs = 24_000, 1<<60
	w := newTestLog(t, cfg)
	w.buildIndexes = func(task func()) { w.later = append(w.later, task) }
	must.Succeed(t, w.open())
	for group := range 2 * n {
		if group == n {
			must.Succeed(t, w.log.Roll())
		}
		must.Succeed(t, abortOne(w.log, 5, int32(group)))
		for late := range int64(18) {
			_, err := w.append(record.None, -1, []row{{ts: t0 + 20*group + 2 - late, value: strings.Repeat("v", 4000)}})
			must.Succeed(t, err)
		}
	}
	return w
}

// closeAsKafka closes the log and removes the files that Kafka does not write.
func (w *testLog) closeAsKafka(t *testing.T) {
	must.Succeed(t, w.close())
	for name := range files(t, w.mem, testDir) {
		if strings.HasPrefix(name, "tidemark.") {
			must.Succeed(t, w.mem.Remove(testDir+"/"+name))
		}
	}
}

// groupRequests query the group of a lateLog that begins at an offset, and check the results.
var groupRequests = map[string]func(l *Log, offset int64) error{
	"fetch": func(l *Log, offset int64) error {
		data, err := readBytes(l, offset+9, 1)
		if h, _ := record.ParseHeader(data); err == nil && h.BaseOffset != offset+9 {
			return fmt.Errorf("read offset %d", h.BaseOffset)
		}
		return err
	},
	"read_committed": func(l *Log, offset int64) error {
		s, err := l.Read(offset, ReadOptions{MaxBytes: 10_000, UpTo: l.EndOffset(), Isolation: ReadCommitted})
		defer s.Release()
		if err == nil && !slices.ContainsFunc(s.AbortedTxns, func(t index.AbortedTxn) bool {
			return t.ProducerID == 5 && t.FirstOffset <= offset && t.LastOffset == offset+1
		}) {
			return fmt.Errorf("aborted transactions %v", s.AbortedTxns)
		}
		return err
	},
	"timestamp": func(l *Log, offset int64) error {
		found, _, err := l.OffsetForTime(t0+offset, l.EndOffset(), nil)
		if err == nil && found.Offset != offset+2 {
			return fmt.Errorf("found %+v", found)
		}
		return err
	},
	"max timestamp": func(l *Log, _ int64) error {
		found, _, err := l.MaxTimestamp(l.EndOffset())
		if err == nil && found.Offset != l.EndOffset()-18 {
			return fmt.Errorf("found %+v", found)
		}
		return err
	},
}

func TestFirstRequestsDoNotDependOnTheLogSize(t *testing.T) {
	for _, event := range []string{"restart", "crash", "migration", "migration and truncation"} {
		small := map[string]int64{}
		for _, n := range []int64{6, 30} {
			w := lateLog(t, n)
			disk := &meter{FS: w.mem}
			w.fs = disk
			for name, request := range groupRequests {
				switch event {
				case "restart":
					must.Succeed(t, w.close())
				case "crash":
					w.point = w.log.RecoveryPoint()
					w.kill()
				default:
					w.closeAsKafka(t)
				}
				must.Succeed(t, w.open())
				disk.take()
				if event == "migration and truncation" { // as at a leader change
					appendOne(t, w, "v")
					must.Succeed(t, w.log.TruncateReplica(40*n, false))
				}
				must.Succeed(t, request(w.log, 10*n))
				must.Succeed(t, request(w.log, 30*n))
				total := int64(0)
				for _, read := range disk.take() {
					total += read.log + read.index + read.summary
				}
				if before, ok := small[name]; ok && total > before+32<<10 {
					t.Errorf("%s after %s: %d bytes read, but %d from a fifth of the log", name, event, total, before)
				}
				small[name] = total
			}
		}
	}
}

func TestFirstReadInALongTransaction(t *testing.T) {
	for _, c := range []struct{ commit, fromKafka, indexLost bool }{
		{commit: true}, {fromKafka: true}, {indexLost: true}, {fromKafka: true, indexLost: true},
	} {
		w := lateLog(t, 0)
		o := record.DefaultBuilderOptions()
		o.ProducerID, o.ProducerEpoch, o.Transactional = 5, 0, true
		for o.BaseSequence = range int32(3000) {
			b := record.NewBuilder(o)
			must.Succeed(t, b.Append(t0, nil, make([]byte, 500), nil))
			_, err := w.log.AppendAsLeader(b.Bytes(), AppendOptions{})
			must.Succeed(t, err)
		}
		marker, err := record.EndTxnMarker(o, t0, record.EndTxn{Commit: c.commit})
		must.Succeed(t, err)
		_, err = w.log.AppendAsLeader(marker, AppendOptions{Origin: OriginCoordinator})
		must.Succeed(t, err)
		must.Succeed(t, w.close())
		must.Succeed(t, w.open())
		appendOne(t, w, "the verification record outlasts a run without reads")
		if c.fromKafka {
			w.closeAsKafka(t)
		} else {
			must.Succeed(t, w.close())
		}
		if c.indexLost {
			must.Succeed(t, w.mem.Remove(segmentPath(0, layout.TxnIndex)))
		}
		disk := &meter{FS: w.mem}
		w.fs = disk
		must.Succeed(t, w.open())
		disk.take()
		s, err := w.log.Read(0, ReadOptions{MaxBytes: 1000, UpTo: 3001, Isolation: ReadCommitted})
		must.Succeed(t, err)
		s.Release()
		if read := disk.take()[0].log; (len(s.AbortedTxns) == 0) != c.commit || !c.indexLost && read > 2*longTxnBytes {
			t.Errorf("%+v: read %d bytes, aborted %v", c, read, s.AbortedTxns)
		}
	}
}

func TestSummaryIsBuiltInTheBackground(t *testing.T) {
	w := lateLog(t, 6)
	w.closeAsKafka(t)
	must.Succeed(t, w.open())
	for _, built := range []bool{false, true} {
		for _, offset := range []int64{60, 180} {
			var trace Trace
			found, _, err := w.log.OffsetForTime(t0+offset, w.log.EndOffset(), &trace)
			if err != nil || found.Offset != offset+2 || trace.SummarizedBytes > 0 || (trace.SummaryBlocks > 0) != built {
				t.Errorf("built %v: found %+v, %v, trace %+v", built, found, err, trace)
			}
		}
		w.tick()
	}
}

func TestUncheckedIndexesGiveCorrectResults(t *testing.T) {
	w := lateLog(t, 4)
	w.closeAsKafka(t)
	rng := rand.New(rand.NewPCG(1, 1))
	for kind, entryBytes := range map[string]int{layout.OffsetIndex: 8, layout.TimeIndex: 12, layout.TxnIndex: 34} {
		for i := range 80 {
			after := w.crash(rng, 1)
			after.clean, after.buildIndexes = true, func(func()) {}
			name := segmentPath(int64(i%2*80), kind)
			data, err := vfs.ReadFile(after.mem, name)
			must.Succeed(t, err)
			data = bytes.Clone(data)
			if i < 8 {
				data = data[:i/2*entryBytes]
			} else {
				data[i*37%len(data)] ^= 1 << (i % 7)
			}
			must.Succeed(t, vfs.WriteFileAtomic(after.mem, name, data))
			must.Succeed(t, after.open())
			for offset := int64(0); offset < 160; offset += 20 {
				for _, request := range []string{"fetch", "read_committed", "timestamp", "max timestamp"} {
					if err := groupRequests[request](after.log, offset); err != nil {
						t.Errorf("%s, case %d: %s at %d: %v", name, i, request, offset, err)
					}
				}
			}
			if found := after.log.CorruptRanges(); len(found) > 0 {
				t.Errorf("%s, case %d: the log counts as corrupt: %+v", name, i, found)
			}
			must.Succeed(t, after.log.Abandon())
		}
	}
}
