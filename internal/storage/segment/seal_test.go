package segment

import (
	"testing"

	"pgregory.net/rapid"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestSealNeedsAFullCheck(t *testing.T) {
	onlyCompared, onlyVerified := unsealed(t, 5), unsealed(t, 5)
	wantFound(t, onlyCompared, 1000, 100)
	_, err := onlyVerified.verify(0, 1000, sizeOf(t, onlyVerified))
	must.Succeed(t, err)
	for i, s := range []*Segment{written(t, 5), onlyCompared, onlyVerified} {
		if _, ok, err := s.Seal(); ok || err != nil {
			t.Errorf("segment %d: seal %v, %v", i, ok, err)
		}
	}
}

func TestChangedFilesInvalidateTheSeal(t *testing.T) {
	for kind, faults := range map[string][]fault{
		layout.Log:         {addZeros(1), flip(15), flip(19*200 + 15)},
		layout.OffsetIndex: {flip(2*8 + 7)},
		layout.TimeIndex:   {flip(2*12 + 11)},
	} {
		for i, fault := range faults {
			s := sealed(t, written(t, 20))
			corrupt(t, s, kind, fault)
			wantLargest(t, s, 1019)
			wantTrust(t, s, endsChecked, 0)
			if s.Sealed() || s.Verified() || s.env.Metrics.SealsInvalid.Load() != 1 {
				t.Errorf("%s, fault %d: the seal was accepted", kind, i)
			}
		}
	}
}

func TestSealRemembersCorruption(t *testing.T) {
	s := unsealed(t, 20)
	corrupt(t, s, layout.Log, flip(10*200+150))
	s = sealed(t, s)
	wantLargest(t, s, 1019)
	if d := s.Corruption(); !s.Sealed() || len(d) != 1 || d[0].Pos != 2000 || d[0].End != 2200 {
		t.Errorf("sealed %v, damage %+v", s.Sealed(), d)
	}
}

func TestRecheckFindsLaterChanges(t *testing.T) {
	s := unsealed(t, 20)
	must.Succeed(t, recheck(s))
	wantTrust(t, s, compared, 0)

	wantFound(t, s, 1010, 120) // fills the page cache, which Recheck must bypass
	corrupt(t, s, layout.OffsetIndex, flip(2*8+7))
	must.Succeed(t, recheck(s))
	wantTrust(t, s, compared, 1)
	wantSameFiles(t, s, written(t, 20))

	corrupt(t, s, layout.Log, flip(10*200+150))
	must.Succeed(t, recheck(s))
	wantFound(t, s, 1010, 122)
}

// TestSealCodec encodes and decodes any seal, and decodes any bytes.
func TestSealCodec(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		i64, u32 := rapid.Int64(), rapid.Uint32()
		seal := Seal{
			BaseOffset: i64.Draw(t, "base"), SizeBytes: i64.Draw(t, "size"), First: u32.Draw(t, "first"),
			Last: u32.Draw(t, "last"), LastPos: i64.Draw(t, "pos"), Aborts: rapid.Bool().Draw(t, "aborts"),
			Largest: index.TimeEntry{Timestamp: i64.Draw(t, "ts"), Offset: i64.Draw(t, "of")},
		}
		for i := range seal.Indexes {
			seal.Indexes[i] = FileSum{i64.Draw(t, "index"), u32.Draw(t, "sum")}
		}
		for range rapid.IntRange(0, 3).Draw(t, "damages") {
			pos := i64.Draw(t, "at")
			seal.Corruption = append(seal.Corruption, Corruption{
				Pos: pos, End: i64.Draw(t, "end"), From: i64.Draw(t, "from"), To: i64.Draw(t, "to"),
				Err: &record.CorruptError{Pos: pos, Offset: i64.Draw(t, "offset"), Reason: rapid.StringN(0, 40, 80).Draw(t, "why")},
			})
		}
		data := seal.AppendTo(nil)
		got, err := DecodeSeal(data)
		if err != nil || string(got.AppendTo(nil)) != string(data) {
			t.Fatalf("%+v became %+v, %v", seal, got, err)
		}
		if len(seal.Corruption) == 0 && len(data) != sealFixedSize {
			t.Fatalf("%d bytes", len(data))
		}
		for n := range data {
			if _, err := DecodeSeal(data[:n]); err == nil {
				t.Fatalf("the first %d bytes of %d decode", n, len(data))
			}
		}
		_, _ = DecodeSeal(rapid.SliceOf(rapid.Byte()).Draw(t, "any"))
	})
}
