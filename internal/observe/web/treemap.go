package web

import "slices"

const (
	maxTiles = 40
	// mapAspect is the usual ratio of the treemap's width to its height.
	mapAspect = 2.5
)

// area is a rectangle, in percent of the treemap.
type area struct{ x, y, w, h float64 }

// treemap draws the topics, which are sorted by size. Keyboards and screen readers skip it for the table below.
func (v *view) treemap(topics []Topic, total int64) {
	if total == 0 {
		return
	}
	n, rest := 0, total
	for ; n < min(len(topics), maxTiles) && topics[n].Bytes > total/500; n++ {
		rest -= topics[n].Bytes
	}
	tiles := slices.Clone(topics[:n])
	if rest > total/500 {
		tiles = append(tiles, Topic{Name: phrase.Count(int64(len(topics)-n), "other topic"), Bytes: rest})
	} else {
		total -= rest
	}
	v.Put(`<div class="map" aria-hidden="true">`)
	v.divide(tiles, total, area{0, 0, 100, 100})
	v.Put("</div>\n")
}

// divide cuts an area across its longer side, into two parts of about equal weight.
func (v *view) divide(topics []Topic, total int64, a area) {
	if len(topics) == 1 {
		t := topics[0]
		v.Put(`<a tabindex="-1" title="%v: %v" style="left:%.2f%%;top:%.2f%%;width:%.2f%%;height:%.2f%%"`,
			t.Name, size(t.Bytes), a.x, a.y, a.w, a.h)
		if address := v.addressOf(t); address != "" && t.Partitions > 0 {
			v.Put(` href="%v"`, address)
		}
		v.Put("><span><b>%v</b>%v</span></a>\n", t.Name, size(t.Bytes))
		return
	}
	n, sum := 1, topics[0].Bytes
	for ; n < len(topics)-1 && sum+topics[n].Bytes/2 < total/2; n++ {
		sum += topics[n].Bytes
	}
	first, second := a, a
	if share := float64(sum) / float64(total); a.w*mapAspect > a.h {
		first.w *= share
		second.x, second.w = a.x+first.w, a.w-first.w
	} else {
		first.h *= share
		second.y, second.h = a.y+first.h, a.h-first.h
	}
	v.divide(topics[:n], sum, first)
	v.divide(topics[n:], total-sum, second)
}
