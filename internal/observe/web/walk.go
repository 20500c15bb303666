package web

import (
	"cmp"
	"slices"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/storage/commitlog"
)

// walk makes a real look-up of the chosen moment and draws its steps. On the page of a topic it takes the first
// partition that has a record that new.
func (v *view) walk() {
	p := v.parts[max(slices.IndexFunc(v.parts, func(p *part) bool { return p.last >= v.at }), 0)]
	v.Put(`<section class="card"%v><h2>How %v finds %v</h2>`, when(!v.inFile(), ` id="walk"`), p.name(),
		v.format(v.at, "2006-01-02 15:04:05.999"))
	if err := v.lookUp(p); err != nil {
		v.Put(`<p class="error">The look-up failed: %v</p>`, err)
	}
	v.Put("</section>\n")
}

func (v *view) lookUp(p *part) (err error) {
	var trace commitlog.Trace
	var found commitlog.Found
	var ok bool
	if v.inFile() {
		found, ok, err = p.Log.OffsetForTimeOnce(v.at, &trace)
	} else {
		found, ok, err = p.Log.OffsetForTime(v.at, p.HighWatermark, &trace)
	}
	if err != nil {
		return err
	}
	if !ok {
		v.Put("<p>No record has that timestamp or a later one, so the look-up finds nothing.</p>")
		return nil
	}
	at, _ := slices.BinarySearchFunc(p.log.Placed, trace.SegmentBase, func(s timeline.Segment, base int64) int {
		return cmp.Compare(s.BaseOffset, base)
	})
	at = min(at, len(p.log.Placed)-1)
	v.Put(`<ol class="walk">`)
	v.beginStep("Segments", "largest time", "base offset")
	for _, s := range p.log.Placed[max(at-1, 0):min(at+2, len(p.log.Placed))] {
		if s.SizeBytes > 0 {
			v.entry(s.BaseOffset == trace.SegmentBase, v.nearTime(s.To), s.BaseOffset)
		}
	}
	v.endStep("The first of %v that is new enough.", phrase.Count(int64(len(p.log.Placed)), "segment"))
	err = v.indexSteps(p, &p.log.Placed[at], &trace)
	v.beginStep("Log", "time", "offset")
	v.entry(true, v.nearTime(found.Timestamp), found.Offset)
	v.endStep("The first record at or after the moment. The scan read %v in %v, and decoded %v.",
		phrase.Count(int64(trace.BatchesScanned), "batch header"), size(trace.BytesScanned), trace.BatchesDecoded)
	v.Put("</ol>\n")
	return cmp.Or(err, v.abortedStep(p, found.Offset))
}

func (v *view) indexSteps(p *part, s *timeline.Segment, trace *commitlog.Trace) error {
	times, offsets, err := p.log.Neighbours(s, v.at, trace.OffsetEntry.Offset)
	v.beginStep("Time index", "time", "offset")
	if trace.TimeEntry.Timestamp < 0 {
		v.entry(true, "start", s.BaseOffset)
	} else if !slices.Contains(times, trace.TimeEntry) { // the look-up has rebuilt the index
		times = append(times[:0], trace.TimeEntry)
	}
	for _, e := range times {
		v.entry(e == trace.TimeEntry, v.nearTime(e.Timestamp), e.Offset)
	}
	v.endStep("The last entry at or before the moment, out of %v.", phrase.Number(int64(s.TimeEntries)))
	v.beginStep("Offset index", "offset", "position")
	if trace.OffsetEntry.Pos == 0 {
		v.entry(true, "start", 0)
	} else if !slices.Contains(offsets, trace.OffsetEntry) {
		offsets = append(offsets[:0], trace.OffsetEntry)
	}
	for _, e := range offsets {
		v.entry(e == trace.OffsetEntry, e.Offset, e.Pos)
	}
	v.endStep("The last entry at or before that offset, out of %v.", phrase.Number(int64(s.OffsetEntries)))
	return err
}

// abortedStep shows what the transaction index adds to a fetch of the batch that was found.
func (v *view) abortedStep(p *part, offset int64) error {
	if v.inFile() { // this search may load every later segment, and a report must work in little memory
		return nil
	}
	slice, err := p.Log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: p.HighWatermark,
		Isolation: commitlog.ReadCommitted})
	if err != nil {
		return err
	}
	defer slice.Release()
	for _, t := range slice.AbortedTxns {
		if t.FirstOffset <= offset && offset <= t.LastOffset {
			v.note("<b>Transaction index:</b> producer %v aborted its records from offset %v to %v, so read_committed "+
				"consumers skip them.", t.ProducerID, t.FirstOffset, t.LastOffset)
			return nil
		}
	}
	v.note("<b>Transaction index:</b> no aborted transaction covers this offset.")
	return nil
}

func (v *view) beginStep(title, key, value string) {
	v.Put(`<li><h3>%v</h3><table><tr><th>%v</th><th class="n">%v</th></tr>`, title, key, value)
}

func (v *view) entry(taken bool, key, value any) {
	v.Put(`<tr%v><td>%v</td><td class="n">%v</td></tr>`, when(taken, ` aria-current="true"`), key, value)
}

func (v *view) endStep(format Markup, values ...any) {
	v.Put("</table>")
	v.note(format, values...)
	v.Put("</li>\n")
}

// nearTime leaves out the date if it is that of the chosen moment.
func (v *view) nearTime(ms int64) string {
	if day := layoutOf(timeline.Day); v.format(ms, day) != v.format(v.at, day) {
		return v.format(ms, toMinute)
	}
	return v.format(ms, "15:04:05.000")
}
