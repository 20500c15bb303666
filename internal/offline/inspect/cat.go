package inspect

import (
	"cmp"
	"fmt"
	"io"

	"tidemark/internal/human/shell"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// Range selects records of a partition by their offsets and timestamps.
type Range = scan.Range

// CatOptions selects the records for [Cat].
type CatOptions struct {
	Range
	Keys      *Term // must match the key; may be nil
	Grep      *Term // must match the key, the value or a header; may be nil
	Committed bool  // return only the records that a read_committed consumer sees
	Control   bool  // include control records
	Limit     int64 // 0 means no limit
	// Warn receives a message for each part that cannot be read, and for the first record that would match a [Term] only
	// in another notation (a near miss). It may be nil.
	Warn     func(text string)
	Progress func(bytes int64) // see [scan.Options]
	// Omit receives the parts of the range that are omitted. It may be nil.
	Omit func(target.Omission)
}

func (o *CatOptions) omit(x target.Omission) {
	if o.Omit != nil {
		o.Omit(x)
	}
}

func (o *CatOptions) warn(text string) {
	if o.Warn != nil {
		o.Warn(text)
	}
}

// scanOptions returns the options for a scan that warns about corruption and skips it.
func (o *CatOptions) scanOptions(t target.Target) scan.Options {
	return scan.Options{Range: o.Range, Committed: o.Committed, Progress: o.Progress, OnCorruption: func(err error) error {
		o.warn(err.Error())
		o.omit(t.OmitCorrupt())
		return nil
	}}
}

// Cat calls visit for each record in a range, in order. It reports corruption to o.Warn and skips it. Errors come from
// the disk or the callback.
func Cat(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, visit func(Record) error) error {
	return CatDecoded(fsys, t, cfg, o, nil, func(r DecodedRecord) error { return visit(r.Record) })
}

// CatDecoded is like [Cat], but decodes the records unless registry is nil. Keys and Grep apply to the decoded form.
// o.Warn is called once for each distinct reason why decoding fails or is incomplete.
func CatDecoded(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	visit func(DecodedRecord) error) error {
	return cat(fsys, t, cfg, o, &filter{registry: registry}, func(one *match) error { return visit(*one.record) })
}

// A Format appends the text of a record to out. It runs on several goroutines at once, and must not keep the record.
type Format func(out []byte, r *DecodedRecord) ([]byte, error)

// Print writes the records that [CatDecoded] selects to w, and formats them on all cores.
func Print(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry, format Format,
	w io.Writer) error {
	return cat(fsys, t, cfg, o, &filter{registry: registry, format: format}, func(one *match) error {
		_, err := w.Write(one.text)
		return cmp.Or(one.err, err)
	})
}

func cat(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, f *filter, visit func(*match) error) error {
	log, err := target.OpenForScan(fsys, t, cfg)
	if err != nil {
		return err
	}
	defer log.Close()
	c := &catSink{o: o, target: t, visit: visit}
	if o.Committed && t.Source == nil {
		if c.committed, err = openCommitted(fsys, t, o.warn); err != nil {
			return err
		}
		defer c.committed.close()
	}
	f.keys, f.grep, f.control, f.topic = o.Keys, o.Grep, o.Control && !o.Committed, t.Topic
	return scan.Records(log, o.scanOptions(t), f.newMatches, c.take)
}

// catSink does the work that depends on log order: it hides aborted records, deduplicates warnings and applies the
// limit.
type catSink struct {
	o       CatOptions
	target  target.Target
	visit   func(*match) error
	emitted int64
	warned  decodeFailures
	missed  bool // a near miss was reported

	committed  *committedView // nil for read_uncommitted
	classified record.Header  // the batch that verdict applies to
	verdict    visibility
}

func (c *catSink) take(m *matches) error {
	defer m.release()
	for i := range m.found {
		one := &m.found[i]
		if err := c.classify(&m.batches[one.batch]); err != nil {
			return err
		}
		if c.verdict != batchShown {
			continue
		}
		if one.missed != nil {
			c.warnOfNearMiss(one.missed)
			continue
		}
		if one.failure != nil {
			if c.warned.add(*one.failure) {
				c.o.warn(one.failure.text(c.target))
			}
			continue
		}
		if err := c.visit(one); err != nil {
			return err
		}
		if c.emitted++; c.emitted == c.o.Limit {
			return scan.ErrStop
		}
	}
	return nil
}

func (c *catSink) warnOfNearMiss(r *missedRecord) {
	if c.missed {
		return
	}
	c.missed = true
	instead, flags := suggest(r.byKey, r.byGrep), ""
	if instead.Key != "" {
		flags = " --key " + shell.Quote(instead.Key)
	}
	if instead.Grep != "" {
		flags += " --grep " + shell.Quote(instead.Grep)
	}
	c.o.warn(fmt.Sprintf("%s: offset %d does not match, but contains the search text literally or in another "+
		"notation; to select such records, pass%s", c.target.Name(), r.offset, flags))
}

// classify sets the verdict for a batch. It returns [scan.ErrStop] at the last stable offset.
func (c *catSink) classify(h *record.Header) (err error) {
	if c.committed == nil || *h == c.classified {
		return nil
	}
	c.classified = *h
	if c.verdict, err = c.committed.classify(*h); err == nil && c.verdict == batchUnstable {
		c.o.omit(c.target.OmitOffsets(target.OpenTransaction, h.BaseOffset, -1,
			"a transaction is open, so read_committed omits the records from offset %d on", h.BaseOffset))
		return scan.ErrStop
	}
	return err
}
