package inspect

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/vfs"
)

const (
	// The first window has this many offsets more than the number of wanted records.
	firstWindowMargin = 64
	windowGrowth      = 4
)

// A Tail finds the last matches of a partition. A log can only be read forwards, so it searches windows of offsets that
// grow from the end towards the start. It keeps only offsets, and the caller then reads the records as usual.
type Tail struct {
	fs       vfs.FS
	target   target.Target
	config   commitlog.Config
	wanted   CatOptions
	registry *schemas.Registry
	count    int64

	start, searched int64 // the offsets [start, searched) remain
	windowSize      int64
	notBefore       *int64 // if set, the remaining windows skip records with earlier timestamps

	latest   *latestMatches // if set, it takes the matches instead of the next two fields
	offsets  []int64        // of the last matches, ascending
	last     Line           // the match with the highest offset, without its text
	unstable *target.Omission
	err      error
}

// NewTail prepares the search for the last count records that o selects.
func NewTail(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	count int64) *Tail {
	l := &Tail{fs: fsys, target: t, config: cfg, wanted: o, registry: registry, count: count}
	warned := map[string]bool{}
	l.wanted.State, l.wanted.Warn = new(CatState), func(text string) {
		if !warned[text] { // some batches are read twice
			warned[text] = true
			o.warn(text)
		}
	}
	log, err := target.OpenForScan(o.Usage.Counting(fsys), t, cfg)
	l.err = err
	if err == nil {
		defer log.Close()
		l.start, l.searched = o.Offsets(log)
		l.windowSize = min(count, l.searched) + firstWindowMargin
	}
	return l
}

func (l *Tail) done() bool {
	return l.err != nil || l.searched <= l.start || int64(len(l.offsets)) == l.count
}

func (l *Tail) nextWindow() CatOptions {
	o := l.wanted
	o.MarkAborted = false
	o.Window = &scan.Window{From: max(l.searched-l.windowSize, l.start), To: l.searched}
	o.Limit = 0
	o.FromTime = cmp.Or(l.notBefore, o.FromTime)
	if l.target.Source == nil {
		o.Progress = nil // each scan of files accounts for the whole log
	}
	o.Omit = func(x target.Omission) {
		if x.Reason == target.OpenTransaction { // a later window may correct its offset
			l.unstable = &x
		} else if x.Reason != target.Undecoded {
			l.wanted.omit(x)
		}
	}
	return o
}

// searchWindow searches the next window, and makes the following one windowGrowth times as large.
func (l *Tail) searchWindow() {
	o := l.nextWindow()
	l.err = Extract(l.fs, l.target, l.config, o, l.registry, nil, l.add)
	l.trim()
	l.searched = o.Window.From
	l.windowSize = min(windowGrowth*l.windowSize, o.Window.From)
	failed := l.target.Source != nil && l.err != nil && !errors.Is(l.err, context.Canceled)
	if failed && l.start < l.searched { // a source reports only the offsets of the failed window
		l.wanted.omit(l.target.OmitOffsets(target.Unreadable, l.start, l.searched, "offsets %d to %d were not searched",
			l.start, l.searched-1))
	}
	if l.done() && l.unstable != nil {
		l.wanted.omit(*l.unstable)
	}
	// Records before the wanted number of matches cannot change the result.
	if u := l.wanted.State.undecoded; u.count > 0 && (int64(len(l.offsets)) < l.count || u.to > l.offsets[0]) {
		l.wanted.omit(u.omission(l.target))
	}
}

func (l *Tail) add(match Line) error {
	if l.latest != nil {
		l.latest.add(l, match)
		return nil
	}
	match.Text = nil
	if match.Offset >= l.last.Offset {
		l.last = match
	}
	if l.offsets = append(l.offsets, match.Offset); int64(len(l.offsets))/2 > l.count {
		l.trim()
	}
	return nil
}

// trim keeps the highest offsets. Two windows find the same ones if they share a batch.
func (l *Tail) trim() {
	slices.Sort(l.offsets)
	l.offsets = slices.Compact(l.offsets)
	l.offsets = slices.Delete(l.offsets, 0, int(max(int64(len(l.offsets))-l.count, 0)))
}

// Result returns the options that select the matches. After an error, they select those that were found before it.
func (l *Tail) Result() (CatOptions, error) {
	o := l.wanted
	o.Window = new(scan.Window)
	o.State.Records = 0
	if len(l.offsets) > 0 {
		o.Window.From = l.offsets[0]
		o.Window.To = l.last.Offset + 1
		if l.notBefore != nil { // a match with an earlier timestamp may follow
			o.Window.To = l.target.Source.Info().End
		}
	}
	return o, l.err
}

// searchWindows searches the next window of each unfinished partition, and reports whether there was one.
func searchWindows(tails []*Tail) bool {
	tails = slices.DeleteFunc(slices.Clone(tails), (*Tail).done)
	for _, l := range tails {
		Announce(l.target, l.nextWindow(), l.registry)
	}
	for _, l := range tails {
		l.searchWindow()
	}
	return len(tails) > 0
}

// FindLast completes the searches.
func FindLast(tails ...*Tail) {
	for more := true; more; {
		more = searchWindows(tails)
	}
}

// FindNewest is like [FindLast] for the partitions of a cluster and a count of 1, but drops the matches that [Newest]
// would not choose. Once a partition has a match, the others only matter if they have one that is at least as recent.
func FindNewest(tails ...*Tail) {
	best := map[string]*Tail{} // by topic
	for searchWindows(tails) {
		for _, l := range tails {
			// A partition that loses gets the count 0, which ends its search.
			switch other := best[l.target.Topic]; {
			case len(l.offsets) == 0 || l.notBefore != nil || l.err != nil || l == other:
			case other == nil:
				best[l.target.Topic] = l
			case newestFirst(l.last, other.last) < 0:
				best[l.target.Topic] = l
				other.offsets = nil
				other.count = 0
			default:
				l.offsets = nil
				l.count = 0
			}
		}
		for _, l := range tails {
			if other := best[l.target.Topic]; !l.done() && other != nil && other.last.Timestamp > 0 {
				l.notBefore = &other.last.Timestamp
				l.windowSize = l.searched
			}
		}
	}
}
