package batchlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"tidemark/record"
)

// batch returns a batch of one record.
func batch(t *testing.T, offset int64, value []byte) []byte {
	t.Helper()
	o := record.DefaultBuilderOptions()
	o.BaseOffset = offset
	b := record.NewBuilder(o)
	if err := b.Append(1000, nil, value, nil); err != nil {
		t.Fatal(err)
	}
	return bytes.Clone(b.Bytes())
}

// logOf returns one batch of 100 bytes for each offset.
func logOf(t *testing.T, offsets ...int64) (log []byte) {
	for _, offset := range offsets {
		log = append(log, batch(t, offset, bytes.Repeat([]byte("v"), 32))...)
	}
	return log
}

// transcript lists the offset of each batch, "skip:" with the position after each corruption, and "tail:" with the
// position of corruption that no batch follows.
func transcript(log []byte, o Options) string {
	var r Reader
	var out []string
	for r.Reset(bytes.NewReader(log), 0, int64(len(log)), o); ; {
		for r.Next() {
			out = append(out, fmt.Sprint(r.Header().BaseOffset))
		}
		if !r.SkipCorruption() {
			break
		}
		out = append(out, fmt.Sprint("skip:", r.End()))
	}
	if r.Err() != nil {
		out = append(out, fmt.Sprint("tail:", r.End()))
	}
	return strings.Join(out, " ")
}

func TestReader(t *testing.T) {
	changed := func(pos int, b ...byte) []byte {
		log := logOf(t, 10, 11, 12, 13)
		copy(log[pos:], b)
		return log
	}
	headers := Options{Base: 10, Limit: NoLimit}
	strict := Options{Base: 10, Limit: NoLimit, Checksums: true, Gaps: true}
	for name, c := range map[string]struct {
		log  []byte
		o    Options
		want string
	}{
		"empty":                      {nil, strict, ""},
		"compacted":                  {logOf(t, 12, 20, 21), strict, "12 20 21"},
		"below the base":             {logOf(t, 9, 11), headers, "skip:100 11"},
		"repeated offset":            {logOf(t, 10, 11, 11, 12), headers, "10 11 skip:300 12"},
		"past the limit":             {logOf(t, 10, 11, 12), Options{Base: 10, Limit: 12}, "10 11 tail:200"},
		"false gap":                  {logOf(t, 10, 75, 12), strict, "10 skip:200 12"},
		"false gap, unchecked":       {logOf(t, 10, 75, 12), headers, "10 75 skip:200 12"},
		"changed value":              {changed(190, 0), strict, "10 skip:200 12 13"},
		"changed value, unchecked":   {changed(190, 0), headers, "10 11 12 13"},
		"magic":                      {changed(116, 9), headers, "10 skip:200 12 13"},
		"length hides a batch":       {changed(111, 188), strict, "10 skip:200 12 13"},
		"length ends in a batch":     {changed(111, 120), headers, "10 11 skip:200 12 13"},
		"damage ends in an offset":   {changed(100, bytes.Repeat([]byte{9}, 103)...), headers, "10 skip:300 13"},
		"damage ends in last offset": {changed(200, bytes.Repeat([]byte{9}, 103)...), headers, "10 11 tail:200"},
		"wide gap after damage":      {logOf(t, 10, 9, 1<<32, 1<<32+1), headers, "10 skip:200 4294967296 4294967297"},
		"damage after a wide gap":    {logOf(t, 1<<32, 9, 1<<32+2), headers, "4294967296 skip:200 4294967298"},
		"torn batch":                 {logOf(t, 10, 11)[:180], strict, "10 tail:100"},
		"torn header":                {logOf(t, 10, 11)[:105], strict, "10 tail:100"},
		"zeros from inside a batch":  {changed(280, make([]byte, 120)...), headers, "10 11 12 tail:200"},
	} {
		if got := transcript(c.log, c.o); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRejectTakesTheBatchBack(t *testing.T) {
	var r Reader
	r.Reset(bytes.NewReader(logOf(t, 0, 1, 2)), 0, 300, Options{Name: "a.log", Limit: NoLimit})
	r.Next()
	r.Next()
	r.Reject("bad records")
	want := record.CorruptError{File: "a.log", Pos: 100, Offset: 1, Reason: "bad records"}
	if got := AsCorruption(r.Err()); r.Next() || got == nil || *got != want {
		t.Fatalf("error %v, want %v", r.Err(), &want)
	}
	if next, _ := r.NextOffset(); next != 1 || r.Batches() != 1 || r.End() != 100 {
		t.Errorf("next offset %d, %d batches, end %d", next, r.Batches(), r.End())
	}
	if !r.SkipCorruption() || !r.Next() || r.Pos() != 200 {
		t.Errorf("continues at %d: %v", r.Pos(), r.Err())
	}
}

func searchOf(log []byte) Search {
	return Search{Log: bytes.NewReader(log), End: int64(len(log)), Offsets: OffsetRange{Limit: NoLimit}}
}

func TestSearchIgnoresABatchInsideARecord(t *testing.T) {
	outer := batch(t, 0, logOf(t, 5))
	log, want := slices.Concat(outer, logOf(t, 1)), int64(len(outer))
	s := searchOf(log)
	if m, found, err := s.After(0); !found || m.Pos != want {
		t.Errorf("by the length: %d, %v, want %d", m.Pos, err, want)
	}
	clear(log[:record.HeaderSize])
	s.Index = func(int64) (int64, int64, bool) { return want, 1, true }
	if m, found, err := s.After(0); !found || m.Pos != want {
		t.Errorf("by the index: %d, %v, want %d", m.Pos, err, want)
	}
}

func TestSearchAcrossWindows(t *testing.T) {
	for pos := int64(searchWindow - record.HeaderSize - 1); pos < searchWindow+2; pos++ {
		s := searchOf(append(make([]byte, pos), logOf(t, 1<<24)...)) // zeros cannot have shortened this offset
		if m, found, err := s.Between(0, pos+1); !found || m.Pos != pos {
			t.Fatalf("batch at %d: %d, %v, %v", pos, m.Pos, found, err)
		}
		if _, found, err := s.Between(0, pos); found || err != nil {
			t.Fatalf("before the batch at %d: %v, %v", pos, found, err)
		}
	}
}

var errDisk = errors.New("disk failed")

// meter counts reads, and fails the read with the number failAt.
type meter struct {
	log                  []byte
	reads, bytes, failAt int
}

func (m *meter) ReadAt(p []byte, pos int64) (int, error) {
	m.bytes += len(p)
	if m.reads++; m.reads == m.failAt {
		return 0, errDisk
	}
	return bytes.NewReader(m.log).ReadAt(p, pos)
}

func TestSearchOfFalseHeadersIsLinear(t *testing.T) {
	log, header := make([]byte, 1<<20), logOf(t, 1)
	for pos := 0; pos < len(log); pos += 1024 {
		copy(log[pos:], header)
		binary.BigEndian.PutUint32(log[pos+lengthAt:], uint32(len(log)-pos-12))
	}
	s, m := searchOf(log), &meter{log: log}
	s.Log = m
	if _, found, err := s.After(0); found || err != nil || m.bytes > 2*budgetFactor*len(log) {
		t.Errorf("found %v, %v, after reading %d bytes", found, err, m.bytes)
	}
}

// Recovery truncates a corrupt tail, so a failed read must never look like one.
func TestFailedReadIsNotCorruption(t *testing.T) {
	for _, size := range []int{32, 70 << 10} { // the larger batches need reads of their own
		var log []byte
		for offset := range int64(3) {
			log = append(log, batch(t, offset, bytes.Repeat([]byte("v"), size))...)
		}
		log[len(log)/3+magicAt] = 9
		for _, checksums := range []bool{false, true} {
			for failAt := 1; ; failAt++ {
				m := &meter{log: log, failAt: failAt}
				var r Reader
				r.Reset(m, 0, int64(len(log)), Options{Limit: NoLimit, Checksums: checksums})
				for more := true; more; {
					more = r.Next() || r.SkipCorruption()
				}
				if m.reads < failAt {
					break
				}
				if !errors.Is(r.Err(), errDisk) {
					t.Errorf("values of %d bytes, checksums %v, read %d failed: %v", size, checksums, failAt, r.Err())
				}
			}
		}
	}
}

// A batch that is accepted with a corrupt base offset makes all later batches look corrupt.
func TestFailedReadDoesNotConfirmAGap(t *testing.T) {
	log := logOf(t, 10, 75, 12)
	for _, start := range []int64{0, 100} {
		for failAt, failed := 1, true; failed; failAt++ {
			m := &meter{log: log, failAt: failAt}
			var r Reader
			for r.Reset(m, start, 300, Options{Base: 10, Limit: NoLimit, Gaps: true}); r.Next(); {
				if r.Header().BaseOffset == 75 {
					t.Errorf("from position %d, read %d failed: offset 75 was accepted", start, failAt)
				}
			}
			if failed = m.reads >= failAt; failed != errors.Is(r.Err(), errDisk) {
				t.Errorf("from position %d, read %d failed: %v", start, failAt, r.Err())
			}
		}
	}
}

// beforeBadSector is the readable start of a file.
type beforeBadSector []byte

func (b beforeBadSector) ReadAt(p []byte, pos int64) (int, error) { return copy(p, b[pos:]), errDisk }

func TestPartlyReadHeaderIsAnIOError(t *testing.T) {
	part := logOf(t, 1)[:20]
	if _, err := HeaderAt(beforeBadSector(part), 0, 100); !errors.Is(err, errDisk) {
		t.Errorf("before a bad sector: %v", err)
	}
	if _, err := HeaderAt(bytes.NewReader(part), 0, 100); !errors.Is(err, record.ErrShort) {
		t.Errorf("at the end of the file: %v", err)
	}
}
