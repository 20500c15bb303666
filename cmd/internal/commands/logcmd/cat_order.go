package logcmd

import (
	"cmp"
	"fmt"
	"math"

	"tidemark/internal/offline/inspect"
)

// lineWriter writes the records of all partitions, and applies --sort and --max-records.
type lineWriter struct {
	out    *watchedWriter
	sorter *inspect.Sorter // nil if lines are written at once
	left   int64           // the records that --max-records still allows
}

func newLineWriter(a catOptions, out *watchedWriter) *lineWriter {
	w := &lineWriter{out: out, left: cmp.Or(a.maxRecords, math.MaxInt64)}
	if a.sortsByTime() || a.tail != nil {
		w.sorter = inspect.NewTimeSorter(min(cmp.Or(a.limit, w.left), w.left))
	}
	return w
}

func (w *lineWriter) add(l inspect.Line) error {
	w.left--
	if w.sorter != nil {
		return w.sorter.Add(l)
	}
	return w.write(l)
}

func (w *lineWriter) write(l inspect.Line) error {
	_, err := w.out.Write(l.Text)
	return err
}

// full reports whether the search can stop.
func (w *lineWriter) full() bool { return w.sorter == nil && w.left <= 0 }

// limit makes a scan stop when the writer is full.
func (w *lineWriter) limit(o *inspect.CatOptions) {
	if w.sorter == nil {
		end := w.left + cmp.Or(o.State, new(inspect.CatState)).Records
		o.Limit = min(cmp.Or(o.Limit, end), end)
	}
}

// flush writes the lines so far. Later lines are not sorted.
func (w *lineWriter) flush() (err error) {
	if w.sorter != nil {
		defer w.sorter.Close()
		err = w.sorter.Finish(w.write)
		w.sorter = nil
	}
	return cmp.Or(err, w.out.Flush())
}

// printNewest runs the search of --newest. If that fails in some partitions, it still writes the lines of the others.
func (c *catRun) printNewest() error {
	newest := inspect.NewNewest()
	defer newest.Close()
	var withoutKey, tombstones int64
	err := c.search(func(l inspect.Line) error {
		if l.Key == nil && !c.wanted.OneKey() {
			withoutKey++
			return nil
		}
		return newest.Add(l)
	})
	complete := err == nil && !c.clusterIncomplete()
	printErr := newest.Finish(func(l inspect.Line) error {
		if c.wanted.OneKey() {
			c.describeNewest(l, complete)
		} else if l.Tombstone {
			tombstones++
		}
		return c.lines.add(l)
	})
	if withoutKey > 0 {
		fmt.Fprintf(c.Env.Stderr, "note: --newest skips %s without a key\n", numFmt.Count(withoutKey, "record"))
	}
	if tombstones > 0 {
		fmt.Fprintf(c.Env.Stderr, "note: the result includes %s, whose null value marks a key as deleted\n",
			numFmt.Count(tombstones, "tombstone"))
	}
	return cmp.Or(printErr, err)
}

// describeNewest says why the newest record may not be the current value of its key.
func (c *catRun) describeNewest(l inspect.Line, complete bool) {
	at := fmt.Sprintf("%s-%d: offset %d", l.Topic, l.Partition, l.Offset)
	if !complete {
		fmt.Fprintf(c.Env.Stderr, "warning: %s may not be the newest record, because the search is incomplete\n", at)
	}
	if l.Tombstone {
		fmt.Fprintf(c.Env.Stderr, "note: %s is a tombstone, which marks the key as deleted\n", at)
	}
}
