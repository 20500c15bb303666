package inspect

import (
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"maps"
	"slices"

	"tidemark/record"
)

// Shares counts records and bytes by some value, such as their key, in bounded memory. It uses the Space-Saving
// algorithm: once it has too many values, it drops the rarer half. A value that appears later may have been among
// those, so its counts are lower bounds. The zero value is ready for use.
type Shares struct {
	Records, Bytes int64 // the totals, which are exact
	// MaxUnlisted is the largest number of records that a dropped value can have. It is 0 if all counts are exact.
	MaxUnlisted int64
	Capacity    int // the number of values; 0 means 65,536

	byID map[valueID]*Share
}

// Share has the counts for one value.
type Share struct {
	Value          Text // nil for the records that lack it
	Truncated      bool // Value is only the start
	Records, Bytes int64
	Uncounted      int64 // the largest number of earlier records that may be missing from the counts
}

func (s *Share) atMost() int64 { return s.Records + s.Uncounted }

// maxShareValue limits the bytes that are kept of a value.
const maxShareValue = 256

// valueID is a hash that is wide enough to identify a value. It is zero for nil.
type valueID [2]uint64

var valueSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

// ShareFormat returns the format whose lines [Shares.Add] takes. valueOf returns nil if a record lacks the value.
func ShareFormat(valueOf func(*DecodedRecord) []byte) Format {
	return func(out []byte, r *DecodedRecord) ([]byte, error) {
		size := len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			size += len(h.Key) + len(h.Value)
		}
		value := valueOf(r)
		for _, seed := range valueSeeds {
			var hash uint64
			if value != nil {
				hash = maphash.Bytes(seed, value)
			}
			out = binary.BigEndian.AppendUint64(out, hash)
		}
		out = binary.BigEndian.AppendUint32(out, uint32(size))
		return append(out, value[:min(len(value), maxShareValue+1)]...), nil
	}
}

// Add counts a line of [ShareFormat]. It never fails.
func (s *Shares) Add(l Line) error {
	id := valueID{binary.BigEndian.Uint64(l.Text), binary.BigEndian.Uint64(l.Text[8:])}
	size, value := int64(binary.BigEndian.Uint32(l.Text[16:])), l.Text[20:]
	share := s.byID[id]
	if share == nil {
		s.makeRoom()
		share = &Share{Uncounted: s.MaxUnlisted, Truncated: len(value) > maxShareValue}
		if id != (valueID{}) {
			share.Value = startOf(value, maxShareValue)
		}
		s.byID[id] = share
	}
	share.Records++
	share.Bytes += size
	s.Records++
	s.Bytes += size
	return nil
}

func (s *Shares) makeRoom() {
	if s.byID == nil {
		s.byID = map[valueID]*Share{}
	}
	if len(s.byID) < cmp.Or(s.Capacity, 1<<16) {
		return
	}
	bounds := make([]int64, 0, len(s.byID))
	for _, share := range s.byID {
		bounds = append(bounds, share.atMost())
	}
	slices.Sort(bounds)
	s.MaxUnlisted = bounds[len(bounds)/2]
	maps.DeleteFunc(s.byID, func(_ valueID, share *Share) bool { return share.atMost() <= s.MaxUnlisted })
}

// Largest returns up to n values, those with the most records first.
func (s *Shares) Largest(n int) []*Share {
	all := slices.SortedFunc(maps.Values(s.byID), func(a, b *Share) int {
		return cmp.Or(cmp.Compare(b.Records, a.Records), cmp.Compare(b.Bytes, a.Bytes), slices.Compare(a.Value, b.Value))
	})
	return all[:min(len(all), n)]
}

// StoredBytes returns a record's share of the size of its batch.
func StoredBytes(h *record.Header, r *record.Record) int64 {
	size, count := int64(h.SizeBytes), int64(h.Count)
	if count <= 0 { // a compressed message of magic 0 or 1 has no count, so its last record gets the size
		if r.Offset == h.LastOffset {
			return size
		}
		return 0
	}
	i := (r.Offset - h.BaseOffset) % count
	return size*(i+1)/count - size*i/count
}
