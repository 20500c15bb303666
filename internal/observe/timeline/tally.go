package timeline

import "tidemark/internal/human"

// A Sample is what the records and batches with one timestamp add to a bar.
type Sample struct {
	Ms             int64
	Records, Bytes int64
}

// Tally counts records by time before the bars are known, so that one pass over a log can both find its time range and
// fill the bars. It counts in fixed time intervals (cells), and widens them when there are too many. Create one with
// [NewTally].
type Tally struct {
	width   int64 // cell width in ms; 0 once even the widest cells are too many
	cells   map[int64]*Sample
	current *Sample // the cell of the last sample, which usually takes the next one too

	first, last, largest int64 // the timestamps seen; last omits those in the future
	nowMs                int64
}

// maxCells limits a Tally to about 10 MB.
const maxCells = 1 << 17

// quarterHour is a divisor of every longer step, and of the UTC offset of every time zone since 1979.
const quarterHour = 15 * Minute

// NewTally returns a tally for bars of the length step, which is -1 if [Step] will choose it.
func NewTally(step, nowMs int64) *Tally {
	t := &Tally{width: 1, cells: map[int64]*Sample{}, first: lastMs, last: -1, largest: -1, nowMs: nowMs}
	if step > 0 {
		t.width = gcd(step, quarterHour)
	}
	return t
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// EmptyCopy returns a tally for the same bars, without records.
func (t *Tally) EmptyCopy() *Tally {
	other := NewTally(-1, t.nowMs)
	other.width = t.width
	return other
}

// Add counts a sample.
func (t *Tally) Add(s Sample) {
	if s.Ms >= 0 {
		t.see(min(s.Ms, lastMs))
		t.count(s)
	}
}

func (t *Tally) see(ms int64) {
	t.first, t.largest = min(t.first, ms), max(t.largest, ms)
	if ms > t.last && !human.InFuture(ms, t.nowMs) {
		t.last = ms
	}
}

func (t *Tally) count(s Sample) {
	if t.width == 0 {
		return
	}
	if c := t.current; c == nil || s.Ms < c.Ms || s.Ms-c.Ms >= t.width {
		start := s.Ms - s.Ms%t.width
		if t.cells[start] == nil {
			t.cells[start] = &Sample{Ms: start}
		}
		t.current = t.cells[start]
	}
	t.current.Records += s.Records
	t.current.Bytes += s.Bytes
	if len(t.cells) > maxCells {
		t.widen()
	}
}

// widen switches to the next larger cell width. By then the time range is so long that [Step] will choose a multiple of
// the new width.
func (t *Tally) widen() {
	narrow := t.cells
	t.cells = map[int64]*Sample{}
	t.current = nil
	switch {
	case t.width < Second && Second%t.width == 0:
		t.width = Second
	case t.width < quarterHour:
		t.width = quarterHour
	default:
		t.width = 0
	}
	for _, s := range narrow {
		t.count(*s)
	}
}

// Merge adds a tally that came from [Tally.EmptyCopy].
func (t *Tally) Merge(other *Tally) {
	t.first, t.last, t.largest = min(t.first, other.first), max(t.last, other.last), max(t.largest, other.largest)
	for t.width != 0 && (other.width == 0 || t.width < other.width) {
		t.widen()
	}
	for _, s := range other.cells {
		t.count(*s)
	}
}

// TimeRange is like [Log.TimeRange] for the records that were counted.
func (t *Tally) TimeRange() (from, to int64) {
	if t.last < 0 {
		return t.first, t.largest
	}
	return t.first, t.last
}

// AddTo adds the records to bars. It returns false and adds nothing if a bar boundary falls inside a cell. The
// caller must then read the records again.
func (t *Tally) AddTo(bars []Bar) bool {
	for _, b := range bars {
		if t.width == 0 || b.From%t.width != 0 || b.To%t.width != 0 {
			return false
		}
	}
	for _, s := range t.cells {
		AddSample(bars, *s)
	}
	return true
}
