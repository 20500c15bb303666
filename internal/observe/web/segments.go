package web

import (
	"fmt"
	"slices"
	"sort"

	"tidemark/internal/human"
	"tidemark/internal/observe/timeline"
)

const (
	maxLanes  = 8  // partitions whose segments are drawn
	maxBlocks = 72 // in all lanes; beyond that, a block stands for several segments
)

// marks puts a red mark under each bar with disorder, and reports whether there was any. Timestamps in the future
// usually lie outside the chart, and get a mark at its right edge.
func (v *view) marks() (found bool) {
	texts := make([]string, len(v.bars))
	for i, b := range v.bars {
		if b.Late > 0 {
			texts[i] = "Time stands still or goes back for " + phrase.Number(b.Late) + " offsets"
		} else if b.Hidden > 0 && (i == 0 || v.bars[i-1].Hidden == 0) {
			texts[i] = "Time jumps ahead, and the index cannot place the next " + phrase.Number(b.Hidden) + " offsets"
		}
	}
	from, to := v.window()
	barAt := func(ms int64) int { return sort.Search(len(v.bars)-1, func(i int) bool { return v.bars[i].To > ms }) }
	for _, p := range v.parts {
		for i := range p.log.Placed {
			switch s := &p.log.Placed[i]; {
			case !s.Timeless && human.InFuture(s.To, v.now.UnixMilli()):
				texts[barAt(s.To)] = fmt.Sprintf("Segment %d of partition %d has a timestamp in the future: %s",
					s.BaseOffset, p.ID, v.format(s.To, toMinute))
			case s.GoesBack && from <= s.From && s.From < to && texts[barAt(s.From)] == "":
				texts[barAt(s.From)] = fmt.Sprintf("Time goes back in segment %d of partition %d", s.BaseOffset, p.ID)
			}
		}
	}
	v.Put(`<div class="marks">`)
	for i, text := range texts {
		if text != "" {
			found = true
			v.Put(`<i role="img" style="left:%.2f%%" title="%v"></i>`, v.x((v.bars[i].From+v.bars[i].To)/2), text)
		}
	}
	v.Put("</div>\n")
	return found
}

// lanes draws the segments, with one lane for each partition.
func (v *view) lanes() {
	from, to := v.window()
	parts := v.parts[:min(len(v.parts), maxLanes)]
	visible, largest := make([][]*timeline.Segment, len(parts)), int64(1)
	for lane, p := range parts {
		for i := range p.log.Placed {
			s := &p.log.Placed[i]
			if first, last := s.Extent(v.now.UnixMilli()); s.SizeBytes > 0 && first < to && last >= from {
				visible[lane], largest = append(visible[lane], s), max(largest, s.SizeBytes)
			}
		}
	}
	blocks := maxBlocks / len(parts)
	for lane, p := range parts {
		v.Put(`<div class="lane%v" role="group" aria-label="Segments of partition %v"><span>%v</span>`,
			when(len(parts) > 1, " thin"), p.ID, link(v.address("partition", itoa(int64(p.ID))), fmt.Sprint("part. ", p.ID)))
		for some := range slices.Chunk(visible[lane], max((len(visible[lane])+blocks-1)/blocks, 1)) {
			v.block(p, some, largest)
		}
		v.Put("</div>\n")
	}
	if len(v.parts) > maxLanes {
		v.note("The bars cover all %v partitions; segments are drawn for the first %v.", len(v.parts), maxLanes)
	}
}

// block draws consecutive segments at their mean size, with the residency of the middle one.
func (v *view) block(p *part, some []*timeline.Segment, largest int64) {
	from, to, bytes, state := some[0].From, int64(0), int64(0), "verified"
	for _, s := range some {
		first, last := s.Extent(v.now.UnixMilli())
		from, to, bytes = min(from, first), max(to, last), bytes+s.SizeBytes
		if s.Damaged {
			state = "damaged"
		} else if !s.Verified && state != "damaged" {
			state = "unverified"
		}
	}
	text := fmt.Sprintf("Segment %d: %s, %s", some[0].BaseOffset, size(bytes), state)
	if len(some) > 1 {
		text = fmt.Sprintf("%d segments from %d: %s, %s", len(some), some[0].BaseOffset, size(bytes), state)
	}
	cached := 100 * p.log.Residency(some[len(some)/2])
	if cached >= 0 {
		text += fmt.Sprintf(", about %.0f %% cached", cached)
	}
	v.Put(`<i role="img" class="block %v" title="%v" style="left:%.2f%%;width:%.2f%%;height:%v%%;--p:%.0f%%"></i>`+"\n",
		state, text, v.x(from), v.x(to+1)-v.x(from), 100*bytes/int64(len(some))/largest, max(cached, 0))
}
