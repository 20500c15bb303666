package segment

import (
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// badTails are ends that a crash may leave of 21 batches, with the number of good batches.
var badTails = map[string]struct {
	fault fault
	good  int64
}{
	"torn batch":     {shorten(50), 20},
	"torn header":    {shorten(190), 20},
	"wrong checksum": {flip(20*200 + 150), 20},
	"short length":   {flip(20*200 + 11), 20},
	"zeros":          {addZeros(1000), 21},
}

func TestRecoverTruncatesABadTail(t *testing.T) {
	for name, c := range badTails {
		t.Run(name, func(t *testing.T) {
			s := reopen(written(t, 21))
			corrupt(t, s, layout.Log, c.fault)
			r, err := s.Recover(true, 0, noAction)
			must.Succeed(t, err)
			if r.NextOffset != 100+2*c.good || r.SizeBytes+r.TailBytes != sizeOf(t, s) || r.Corruption == nil || s.Corrupt() {
				t.Errorf("%+v, damage %v", r, s.Corruption())
			}
			must.Succeed(t, s.truncateTail(r.SizeBytes))
			wantTrust(t, s, compared, 0)
			wantSameFiles(t, s, written(t, c.good))
		})
	}
}

func TestEndStopsAtABadTail(t *testing.T) {
	for name, c := range badTails {
		s := unsealed(t, 21)
		corrupt(t, s, layout.Log, c.fault)
		next, pos, corruption, err := s.findEnd(sizeOf(t, s))
		if next != 100+2*c.good || pos != 200*c.good || corruption == nil || err != nil {
			t.Errorf("%s: offset %d, position %d, %v, %v", name, next, pos, corruption, err)
		}
	}
}

func TestRecoverKeepsInnerCorruption(t *testing.T) {
	s := reopen(written(t, 20))
	corrupt(t, s, layout.Log, flip(5*200+16))
	corrupt(t, s, layout.Log, shorten(50))
	if r, err := s.Recover(false, 0, noAction); r.SizeBytes != 1000 || err != nil {
		t.Errorf("not strict: %+v, %v", r, err)
	}
	r, err := s.Recover(true, 140, func(h record.Header, _ func() ([]byte, error)) error {
		if h.BaseOffset == 120 {
			return &record.CorruptError{Reason: "bad marker"}
		}
		return nil
	})
	must.Succeed(t, err)
	(Recovering{s}).KeepTail(Corruption{Pos: r.SizeBytes, End: r.SizeBytes + r.TailBytes, From: r.NextOffset, To: 140,
		Err: batchlog.AsCorruption(r.Corruption)})
	var lost []int64
	for _, d := range s.Corruption() {
		lost = append(lost, d.From, d.To)
	}
	if !slices.Equal(lost, []int64{110, 112, 120, 122, 138, 140}) || !s.Verified() {
		t.Errorf("lost offsets %v, proven %v", lost, s.Verified())
	}
}

func TestKeepNeverOverwrites(t *testing.T) {
	fsys, log := vfs.NewMem(), "abc\x00\x00"
	for _, c := range []struct {
		from, to int64
		want     string
	}{{1, 5, "/cut"}, {1, 5, "/cut"}, {0, 4, "/cut.1"}, {3, 5, "/cut.2"}} {
		name, err := SaveCutFile(fsys, strings.NewReader(log), "/cut", c.from, c.to)
		must.Succeed(t, err)
		if data, err := vfs.ReadFile(fsys, name); name != c.want || string(data) != log[c.from:c.to] {
			t.Errorf("%+v: %s has %q, %v", c, name, data, err)
		}
	}
}

// Zeros that end inside a base offset leave a batch with a valid checksum and the wrong offsets.
func TestRecoverMovesNoBatchToAZeroedOffset(t *testing.T) {
	for _, batches := range []int64{2, 3} {
		for zeroed := range 9 {
			s, err := segmentOf(Create(testEnv(t), 0, testConfig))
			must.Succeed(t, err)
			add(t, s, sized(t, 0, 512-zeroed, 0))
			for offset := range batches - 1 {
				add(t, s, sized(t, 0x10203+offset, 200, 0x10203+offset))
			}
			s = reopen(s)
			corrupt(t, s, layout.Log, func(b []byte) []byte { clear(b[:512]); return b })
			r, err := s.Recover(true, 0, func(h record.Header, _ func() ([]byte, error)) error {
				if h.BaseOffset != h.MaxTimestamp {
					t.Errorf("%d batches, %d zeros: offset %d became %d", batches, zeroed, h.MaxTimestamp, h.BaseOffset)
				}
				return nil
			})
			must.Succeed(t, err)
			if r.TailBytes > 0 && (batches == 3 || zeroed <= 4) {
				t.Errorf("%d batches, %d zeros: a good batch is lost: %+v", batches, zeroed, r)
			}
		}
	}
}
