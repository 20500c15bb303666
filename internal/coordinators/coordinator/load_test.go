package coordinator

import (
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"
)

// withRecords returns a bench that leads no partition, and whose log has one batch for each key.
func withRecords(t *testing.T, keys ...string) *bench {
	b := elected(t)
	for _, key := range keys {
		b.rt.Do(0, put(key, "1", new([]error)))
	}
	b.rt.Resign(0)
	b.settle(t)
	return b
}

func (b *bench) expectRead(want error) {
	b.t.Helper()
	var got []error
	b.rt.Do(0, look(&got))
	b.settle(b.t)
	wantResults(b.t, got, want)
}

// faultyLog fails Bounds or Read.
type faultyLog struct {
	*memLog
	boundsErr, readErr error
}

func (l faultyLog) Bounds() (start, end int64, err error) { return l.start, l.end, l.boundsErr }

func (l faultyLog) Read(dst []byte, offset int64, maxBytes int) ([]byte, error) {
	if l.readErr != nil {
		return dst, l.readErr
	}
	return l.memLog.Read(dst, offset, maxBytes)
}

// A coordinator that served a part of its log would return old offsets and reuse producer epochs.
func TestUnreadablePartitionNeverBecomesActive(t *testing.T) {
	const magicPos, codecPos, countPos = 16, 22, 60
	fixChecksum := func(b []byte) {
		binary.BigEndian.PutUint32(b[magicPos+1:], crc32.Checksum(b[magicPos+5:], crc32.MakeTable(crc32.Castagnoli)))
	}
	for name, fault := range map[string]func(*faultyLog){
		"bounds":         func(l *faultyLog) { l.boundsErr = errBroken },
		"read":           func(l *faultyLog) { l.readErr = errBroken },
		"unknown magic":  func(l *faultyLog) { l.batches[1][magicPos] = 9 },
		"unknown codec":  func(l *faultyLog) { l.batches[1][codecPos] = 7; fixChecksum(l.batches[1]) },
		"missing record": func(l *faultyLog) { l.batches[1][countPos]++; fixChecksum(l.batches[1]) },
		"wrong checksum": func(l *faultyLog) { l.batches[1][magicPos+1]++ },
		"raised offset":  func(l *faultyLog) { l.batches[1][0]++ },
	} {
		t.Run(name, func(t *testing.T) {
			b := withRecords(t, "a", "b", "c")
			log := faultyLog{memLog: b.log}
			fault(&log)
			b.rt.Elect(0, 2, log)
			b.pass(t, time.Minute)
			b.expectRead(ErrLoading)
		})
	}
}

func TestLoadContinuesAfterARepair(t *testing.T) {
	b := withRecords(t, "a", "b", "c")
	b.log.batches[1][30] ^= 1
	b.rt.Elect(0, 2, b.log)
	b.pass(t, time.Minute)
	b.expectRead(ErrLoading)
	b.log.batches[1][30] ^= 1
	b.pass(t, loadBackoff)
	b.expect("0:a=1 1:b=1 2:c=1 loaded")
}

func TestLoadSkipsDeletedAndCompactedOffsets(t *testing.T) {
	b := withRecords(t, "a", "b", "c", "d", "e")
	b.log.start, b.log.batches = 1, [][]byte{b.log.batches[0], b.log.batches[1], b.log.batches[3]}
	b.rt.Elect(0, 2, b.log)
	b.settle(t)
	b.expect("1:b=1 3:d=1 loaded")
}

func TestResignationCancelsTheLoad(t *testing.T) {
	for name, c := range map[string]struct {
		keys  []string
		steps int
		want  string
	}{
		"empty log":         {},
		"before the replay": {keys: []string{"a"}},
		"after the replay":  {keys: []string{"a"}, steps: 1, want: "0:a=1 unloaded"},
	} {
		t.Run(name, func(t *testing.T) {
			b := withRecords(t, c.keys...)
			b.rt.Elect(0, 2, b.log)
			for range c.steps {
				b.step()
			}
			b.rt.Resign(0)
			b.settle(t)
			b.expect(c.want)
			b.expectRead(ErrNotCoordinator)
			if n := len(b.log.watchers); n != 0 {
				t.Errorf("%d watchers are left", n)
			}
		})
	}
}

func TestUnloadedShardCannotWrite(t *testing.T) {
	b := elected(t)
	old := b.shard
	b.rt.Elect(0, 2, b.log)
	b.settle(t)
	var got []error
	c := put("a", "1", &got)
	old.env.Do("a", func() *Write { return c.Run(old) }, c.Done)
	b.settle(t)
	wantResults(t, got, ErrNotCoordinator)
	if b.log.end != 0 {
		t.Error("the old shard has appended a record")
	}
}

// A log directory can fail and return within one leader epoch.
func TestPartitionIsLoadedAgainInTheSameEpoch(t *testing.T) {
	b := withRecords(t, "a")
	b.rt.Resign(0)
	b.rt.Elect(0, 1, b.log)
	b.settle(t)
	b.expect("0:a=1 loaded")
}
