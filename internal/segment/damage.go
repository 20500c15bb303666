package segment

import (
	"slices"

	"tidemark/record"
)

// Damage is a part of the log that holds no batch fit to be served.
type Damage struct {
	Pos, End int64 // bytes [Pos, End)
	// From, To are the offsets [From, To) that may have been in it: those between the batches around it. To is
	// math.MaxInt64 when no batch of the segment follows.
	From, To int64
	Err      *record.CorruptError
}

// damages is the list of a segment's damage, by position. It is replaced, never changed.
type damages []Damage

// at returns the damage that covers a position.
func (d damages) at(pos int64) (Damage, bool) {
	i, _ := slices.BinarySearchFunc(d, pos, func(d Damage, pos int64) int {
		if d.End <= pos {
			return -1
		}
		return 1
	})
	if i < len(d) && d[i].Pos <= pos {
		return d[i], true
	}
	return Damage{}, false
}

// from returns the position of the first damage at or behind pos; end when there is none before it.
func (d damages) from(pos, end int64) int64 {
	for _, one := range d {
		if one.End > pos {
			return min(max(one.Pos, pos), end)
		}
	}
	return end
}

// damaged is the list at present.
func (s *Segment) knownDamage() damages {
	if d := s.damage.Load(); d != nil {
		return *d
	}
	return nil
}

// Damage lists what is known to be damaged, by position.
func (s *Segment) Damage() []Damage { return slices.Clone(s.knownDamage()) }

// Damaged reports whether any damage is known.
func (s *Segment) Damaged() bool { return len(s.knownDamage()) > 0 }

// lost is the error for an offset that lies in damage; nil when it does not.
func (s *Segment) lost(offset int64) error {
	for _, d := range s.knownDamage() {
		if d.From <= offset && offset < d.To {
			return d.Err
		}
	}
	return nil
}

// recordDamage adds to the list and reports what is new, once.
func (s *Segment) recordDamage(d Damage) {
	s.damageMu.Lock()
	defer s.damageMu.Unlock()
	old := s.knownDamage()
	list := make(damages, 0, len(old)+1)
	for _, one := range old {
		switch {
		case one.Pos <= d.Pos && d.End <= one.End:
			return // known
		case one.End <= d.Pos || d.End <= one.Pos:
			list = append(list, one)
		default: // the new one tells more
			d.Pos, d.End = min(d.Pos, one.Pos), max(d.End, one.End)
			d.From, d.To = min(d.From, one.From), max(d.To, one.To)
		}
	}
	list = append(list, d)
	slices.SortFunc(list, func(a, b Damage) int { return int(a.Pos - b.Pos) })
	s.damage.Store(&list)
	s.seen.Add(1)
	s.env.damages.Add(1)
	s.env.Metrics.Damages.Add(1)
	s.env.Metrics.DamagedBytes.Add(d.End - d.Pos)
	s.env.Logger.Error("a log is damaged; what lies around is served", "error", d.Err,
		"bytes", d.End-d.Pos, "first_offset", d.From, "next_offset", d.To)
}

// dropDamage forgets the damage from a position on: the log was cut there.
func (s *Segment) dropDamage(pos int64) {
	s.damageMu.Lock()
	defer s.damageMu.Unlock()
	list := slices.DeleteFunc(slices.Clone(s.knownDamage()), func(d Damage) bool { return d.End > pos })
	s.damage.Store(&list)
}
