package inspect

import (
	"cmp"
	"slices"
)

// latestMatches keeps the positions of the matches of a topic that [NewTimeSorter] would put last.
type latestMatches struct {
	count int64
	kept  []latestMatch
	added map[*Tail]int64
}

type latestMatch struct {
	tail              *Tail
	timestamp, offset int64
}

func (m *latestMatches) add(l *Tail, match Line) {
	m.added[l]++
	if m.kept = append(m.kept, latestMatch{l, match.Timestamp, match.Offset}); int64(len(m.kept))/2 > m.count {
		m.trim()
	}
}

// trim sorts the matches from the latest to the earliest, and drops the surplus. Two windows can find the same match.
func (m *latestMatches) trim() {
	slices.SortFunc(m.kept, func(b, a latestMatch) int {
		s, t := &a.tail.target, &b.tail.target
		return cmp.Or(cmp.Compare(a.timestamp, b.timestamp), cmp.Compare(s.Partition, t.Partition),
			cmp.Compare(a.offset, b.offset), cmp.Compare(s.Dir, t.Dir))
	})
	m.kept = slices.Compact(m.kept)
	m.kept = m.kept[:min(int64(len(m.kept)), m.count)]
}

// earliest returns the timestamp that a further match must reach, or nil if any will do. It must follow trim.
func (m *latestMatches) earliest() *int64 {
	if n := len(m.kept); n > 0 && int64(n) == m.count && m.kept[n-1].timestamp > 0 {
		return new(m.kept[n-1].timestamp)
	}
	return nil
}

// FindLatest is like [FindLast], but the count applies to each topic, and selects the matches with the largest
// timestamps. Those can be anywhere, so the matches at the ends of the logs only give the time from which the indexes
// must search the rest.
func FindLatest(tails ...*Tail) {
	topics := map[string]*latestMatches{}
	for _, l := range tails {
		l.latest = cmp.Or(topics[l.target.Topic], &latestMatches{count: l.count, added: map[*Tail]int64{}})
		topics[l.target.Topic] = l.latest
	}
	for searchWindows(tails) {
		for _, m := range topics {
			m.trim()
		}
		for _, l := range tails {
			l.notBefore = l.latest.earliest()
			// Once a partition has yielded count matches, its next window is the whole rest of the log.
			if l.latest.added[l] >= l.count {
				l.windowSize = l.searched
			}
		}
	}
	for _, m := range topics {
		for _, match := range m.kept {
			l := match.tail
			l.offsets = append(l.offsets, match.offset)
			l.last.Offset = max(l.last.Offset, match.offset)
		}
	}
	for _, l := range tails {
		slices.Sort(l.offsets)
		l.wanted.FromTime = cmp.Or(l.notBefore, l.wanted.FromTime)
		l.notBefore = nil
		l.wanted.chosen = func(offset int64) bool {
			_, found := slices.BinarySearch(l.offsets, offset)
			return found
		}
	}
}
