package web

import (
	"cmp"
	"context"
	"slices"
	"time"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/storage/unread"
)

// readers holds how far the groups have read, and the transactions that make them wait.
type readers struct {
	groups []*progress // the largest lag first
	posts  []post      // the oldest first
	gap    error       // why groups may be missing
}

// progress is one group over the partitions of the view.
type progress struct {
	group   string
	unread  int64 // offsets
	deleted int64 // offsets that were deleted unread
	at      int64 // the timestamp of the oldest record that is next in its partition; unset if there is none
	in      *part // where that record is
	offset  int64
	unknown bool // the next record of some partition has no timestamp or could not be read
}

// post is the last stable offset of a partition.
type post struct {
	Transaction
	in    *part
	since int64 // unset if unknown
}

// readersTime limits how long a served page waits for coordinators and reads the records at committed offsets.
const readersTime = 10 * time.Second

func (v *view) loadReaders(ctx context.Context) (r readers) {
	if !v.inFile() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, readersTime)
		defer cancel()
	}
	parts := map[int32]*part{}
	for _, p := range v.parts {
		parts[p.ID] = p
		if t := v.source.Transaction(ctx, p.Partition); t != nil {
			since, _ := v.nextTimestamp(ctx, p, t.FirstOffset)
			r.posts = append(r.posts, post{*t, p, since})
		}
	}
	positions, err := v.source.Positions(ctx, v.topic)
	groups := map[string]*progress{}
	for _, at := range positions {
		if parts[at.Partition] == nil || at.Offset < 0 {
			continue
		}
		if groups[at.Group] == nil {
			groups[at.Group] = &progress{group: at.Group, at: unset}
			r.groups = append(r.groups, groups[at.Group])
		}
		v.measure(ctx, groups[at.Group], parts[at.Partition], at.Offset)
	}
	// As an unsigned number, unset sorts last.
	slices.SortFunc(r.groups, func(a, b *progress) int {
		return cmp.Or(cmp.Compare(uint64(a.at), uint64(b.at)), cmp.Compare(a.group, b.group))
	})
	slices.SortStableFunc(r.posts, func(a, b post) int { return cmp.Compare(uint64(a.since), uint64(b.since)) })
	r.gap = err
	return r
}

func (v *view) measure(ctx context.Context, g *progress, p *part, offset int64) {
	g.deleted += max(p.log.Start-offset, 0)
	offset = max(offset, p.log.Start)
	g.unread += max(p.HighWatermark-offset, 0)
	ms, known := v.nextTimestamp(ctx, p, offset)
	g.unknown = g.unknown || !known || offset > p.Log.EndOffset()
	if ms != unset && (g.at == unset || ms < g.at) {
		g.at, g.in, g.offset = ms, p, offset
	}
}

// nextTimestamp returns the timestamp of the next record from offset on, or unset. It skips markers and aborted
// records, because a group that stands before those has read everything.
func (v *view) nextTimestamp(ctx context.Context, p *part, offset int64) (ms int64, known bool) {
	r, err := unread.Next(ctx, p.Log, max(offset, p.Log.StartOffset()), p.HighWatermark, v.memory)
	return max(r.Timestamp, unset), err == nil && (r.Timestamp >= 0 || r.Offset >= p.HighWatermark)
}

// lag says how much older a group's next record is than the newest one. Unlike the age of that record, this stays
// meaningful on the disk of a dead node.
func (v *view) lag(g *progress) string {
	switch {
	case g.at == unset && g.unknown:
		return "time unknown"
	case g.at == unset:
		return "up to date"
	case g.unknown:
		return "lags by at least " + phrase.Span(max(v.last-g.at, 0))
	case v.last-g.at < timeline.Second:
		return "lags by less than 1 s"
	}
	return "lags by " + phrase.Span(v.last-g.at)
}

func (v *view) postText(p post) Markup {
	var h HTML
	if p.ID == "" {
		h.Put("held by a transaction of producer %v", p.ProducerID)
	} else {
		h.Put("held by transaction %v", isolated(p.ID))
	}
	if p.since != unset {
		h.Put(", open since %v", v.moment(p.since))
	}
	return Markup(h.String())
}

func (v *view) writeReaders(r readers) {
	if len(r.groups)+len(r.posts) == 0 && r.gap == nil {
		return
	}
	v.Put(`<section class="card"><h2>Consumers</h2>`)
	for _, p := range r.posts[:min(len(r.posts), maxFlags)] {
		v.Put("<p>With read_committed, consumers of %v wait at %v. It is %v.</p>\n", p.in.name(),
			link(v.addressAt(p.in.ID, p.FirstOffset, showRecords), "offset "+itoa(p.FirstOffset)), v.postText(p))
	}
	if len(r.posts) > maxFlags {
		v.note("Open transactions hold %v.", phrase.Count(int64(len(r.posts)-maxFlags), "more partition"))
	}
	if len(r.groups) > 0 {
		v.groupTable(r.groups)
	}
	if r.gap != nil {
		v.note("Groups may be missing: %v.", r.gap)
	}
	v.Put("</section>\n")
}

func (v *view) groupTable(groups []*progress) {
	v.table("Groups", "Group", "State", "Has read up to", ">Unread offsets")
	for _, g := range groups[:min(len(groups), maxRows)] {
		v.Put(`<tr><td class="name">%v</td><td>%v`, isolated(g.group), v.lag(g))
		if g.deleted > 0 {
			v.Put(` <span class="tag error">%v deleted unread</span>`, phrase.Number(g.deleted))
		}
		if g.at == unset {
			v.Put("</td><td>%v</td>", when(!g.unknown, "the end"))
		} else {
			v.Put("</td><td>%v</td>", link(v.addressAt(g.in.ID, g.offset, showRecords), v.format(g.at, time.DateTime)))
		}
		v.Numbers(phrase.Number(g.unread))
		v.Put("</tr>\n")
	}
	v.endTable()
	if len(groups) > maxRows {
		v.note("Of %v groups, these have the largest lag.", len(groups))
	}
}
