package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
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
	Conditions
	// Committed selects only the records that a read_committed consumer sees.
	Committed   bool
	Wait        *TransactionWait // may be nil
	MarkAborted bool             // set [DecodedRecord.Aborted] and [LineInfo.Aborted]
	Control     bool             // include control records
	Limit       int64            // 0 means no limit
	// Warn receives a message for each part that cannot be read, and for the first record that would match a [Term] only
	// in another notation (a near miss). It may be nil.
	Warn     func(text string)
	Progress func(bytes int64) // see [scan.Options]
	Usage    *scan.Usage       // may be nil
	// Omit receives the parts of the range that are omitted. It may be nil. An omission of [target.Undecoded] records
	// includes those of earlier calls with the same State.
	Omit func(target.Omission)

	Window *scan.Window // may be nil
	// State, if set, lets several calls for one partition share the limit and avoid repeated warnings.
	State *CatState

	chosen func(offset int64) bool // if set, [Print] drops the other matches
	// matters, if set, drops a record before the conditions are tested. It runs on several goroutines at once.
	matters func(*record.Record) bool
}

// CatState is what [Cat] has passed on so far.
type CatState struct {
	Records int64

	warned    decodeFailures
	undecoded undecodedRecords
	missed    bool // a near miss was reported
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
func (o *CatOptions) scanOptions(t target.Target, registry *schemas.Registry) scan.Options {
	skip := func(err error) error {
		o.warn(err.Error())
		o.omit(t.OmitCorrupt())
		return nil
	}
	options := scan.Options{Range: o.Range, Window: o.Window, Committed: o.Committed, Progress: o.Progress,
		Usage: o.Usage, Markers: o.Control, OnCorruption: skip}
	if o.OneKey() && !o.Control { // a key index omits control records
		options.Keys = o.WholeKey.IndexKeys(registry != nil)
	}
	if o.MarkAborted && !o.Committed {
		options.Aborted = new(scan.AbortedBatches)
	}
	return options
}

// Announce lets a partition of a cluster fetch the records for a later call with the same arguments.
func Announce(t target.Target, o CatOptions, registry *schemas.Registry) {
	if t.Source != nil {
		scan.Announce(t.Source, o.scanOptions(t, registry))
	}
}

// Cat calls visit for each record in a range, in order. It reports corruption to o.Warn and skips it. Errors come from
// the log or the callback.
func Cat(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, visit func(Record) error) error {
	return CatDecoded(fsys, t, cfg, o, nil, func(r DecodedRecord) error { return visit(r.Record) })
}

// CatDecoded is like [Cat], but decodes the records unless registry is nil. The conditions apply to the decoded form.
// o.Warn is called once for each distinct reason why decoding fails or is incomplete.
func CatDecoded(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	visit func(DecodedRecord) error) error {
	c := &catSink{o: o, target: t, visit: func(found *match) error { return visit(*found.record) }}
	return c.search(fsys, cfg, &filter{registry: registry})
}

// A Format appends the text of a record to out. It runs on several goroutines at once, and must not keep the record.
type Format func(out []byte, r *DecodedRecord) ([]byte, error)

// A Line is a formatted record.
type Line struct {
	kafka.TopicPartition
	LineInfo
	Key  []byte // only with [Output.WithKeys]
	Text []byte
}

// LineInfo describes the record of a [Line].
type LineInfo struct {
	Offset, Timestamp                 int64
	Tombstone, Transactional, Aborted bool // a [Sorter] preserves only Tombstone
}

// Output tells [Print] what to do with the records.
type Output struct {
	Format Format
	Add    func(Line) error // the text is valid only during the call
	Flush  func() error     // called whenever the search may have to wait for further matches; may be nil
	// WithKeys sets [Line.Key] to the key, or to its JSON if it was decoded. It stays nil for a null key.
	WithKeys bool
}

// Print formats the records that [CatDecoded] selects on all cores, and adds them to out in log order.
func Print(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	out Output) error {
	c := &catSink{o: o, target: t, flush: out.Flush, visit: addingLines(t, out.Add)}
	return c.search(fsys, cfg, &filter{registry: registry, format: out.Format, withKeys: out.WithKeys})
}

// An Extractor is like a [Format], but takes the record as it is stored.
type Extractor func(out []byte, h *record.Header, r *record.Record) []byte

// Extract is a faster form of [Print] that decodes only what the conditions need. With a nil extractor, the lines have
// no text.
func Extract(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	extract Extractor, add func(Line) error) error {
	if extract == nil {
		extract = func(out []byte, _ *record.Header, _ *record.Record) []byte { return out }
	}
	c := &catSink{o: o, target: t, visit: addingLines(t, add)}
	return c.search(fsys, cfg, &filter{registry: registry, extract: extract})
}

func addingLines(t target.Target, add func(Line) error) func(*match) error {
	tp := t.TopicPartition()
	return func(found *match) error {
		return add(Line{tp, found.info, found.key, found.text})
	}
}

func (c *catSink) search(fsys vfs.FS, cfg commitlog.Config, f *filter) error {
	o, t := &c.o, c.target
	c.fs = o.Usage.Counting(fsys)
	log, err := target.OpenForScan(c.fs, t, cfg)
	if err != nil {
		return err
	}
	defer log.Close()
	defer func() { c.committed.close() }()
	f.use(o, t.Topic)
	if f.keepsBatches && o.Empty() && !o.Timed() {
		f.whole.From, f.whole.To = o.Offsets(log)
	}
	c.CatState = cmp.Or(o.State, new(CatState))
	c.counted = c.undecoded
	defer c.omitUndecoded()
	options := o.scanOptions(t, f.registry)
	if options.Aborted != nil && t.Source != nil {
		f.isAborted = options.Aborted.Contains
	} else if options.Aborted != nil {
		finder := &abortFinder{fs: c.fs, target: t}
		defer finder.finish(o.warn)
		f.isAborted = finder.isAborted
	}
	if err := scan.Records(log, options, f.newMatches, c.take); err != nil {
		return err
	}
	switch {
	case c.stopped:
		return nil
	case o.Committed && t.Source != nil:
		return c.readUnstable(log, options, f)
	}
	return o.CheckEnd(t, log)
}

// CheckEnd reports an omission if the last batch in a directory is corrupt, unless the range ends at an earlier offset.
func (o *CatOptions) CheckEnd(t target.Target, log scan.Log) error {
	files, inFiles := log.(*commitlog.Reader)
	if !inFiles || t.Remote != nil || o.Omit == nil {
		return nil
	}
	x, err := target.CheckEnd(t, files)
	if x != nil && x.Overlaps(nil, o.ToOffset) {
		o.Omit(*x)
	}
	if errors.Is(err, fs.ErrNotExist) { // a running broker has deleted the segment
		return nil
	}
	return err
}

// catSink does the work that depends on log order: it hides aborted records, deduplicates warnings and applies the
// limit.
type catSink struct {
	o      CatOptions
	fs     vfs.FS
	target target.Target
	visit  func(*match) error
	flush  func() error // may be nil
	*CatState
	counted undecodedRecords // the value of undecoded after earlier calls, which may have read the same offsets
	stopped bool             // the limit was reached, or visit has ended the search

	committed  *committedView // opened for the first match in files; a scan.Source hides records itself
	classified record.Header  // the batch that verdict applies to
	verdict    visibility
}

// take handles the results of one part of the scan in log order. Each is a near miss, a record that could not be
// compared, a decoding failure, or a match. All are dropped if their batch is hidden from a read_committed consumer.
func (c *catSink) take(m *matches) error {
	defer m.release()
	for i := range m.found {
		found := &m.found[i]
		if err := c.classify(&m.batches[found.batch], found.mayBeSelected()); err != nil {
			return err
		}
		if c.verdict != batchShown {
			continue
		}
		if found.remark != nil {
			if err := c.takeRemark(found); err != nil {
				return err
			}
			continue
		}
		if c.o.chosen != nil && !c.o.chosen(found.info.Offset) {
			continue
		}
		if err := c.pass(found); err != nil {
			c.stopped = true
			return err
		}
	}
	if c.flush == nil {
		return nil
	}
	return c.flush()
}

func (c *catSink) takeRemark(found *match) error {
	switch {
	case found.missed != nil:
		c.warnOfNearMiss(found.missed)
	case found.undecoded != "":
		if !c.counted.covers(found.info.Offset) {
			c.undecoded.add(found.info.Offset, found.undecoded)
		}
	case found.failure != nil:
		if c.warned.add(*found.failure) {
			c.o.warn(found.failure.text(c.target))
		}
	}
	return found.err
}

// pass hands a match to the caller, and returns [scan.ErrStop] at the limit.
func (c *catSink) pass(found *match) error {
	if err := c.visit(found); err != nil {
		return err
	}
	if c.Records++; c.Records == c.o.Limit {
		return scan.ErrStop
	}
	return nil
}

func (c *catSink) warnOfNearMiss(r *missedRecord) {
	if c.missed {
		return
	}
	c.missed = true
	suggestion, flags := suggest(r.byKey, r.byGrep), ""
	if suggestion.Key != "" {
		flags = " " + r.byKey.term.keyFlag(r.byKey.form)
	}
	if suggestion.Grep != "" {
		flags += " --grep " + shell.Quote(suggestion.Grep)
	}
	c.o.warn(fmt.Sprintf("%s: offset %d does not match, but contains the search text literally or in another "+
		"notation; to select such records, pass%s", c.target.Name(), r.offset, flags))
}

// classify sets the verdict for a batch. It returns [scan.ErrStop] if an open transaction holds back a record that
// the search wants.
func (c *catSink) classify(h *record.Header, wanted bool) (err error) {
	if !c.o.Committed || c.target.Source != nil || *h == c.classified && c.verdict != batchUnstable {
		return nil
	}
	if c.committed == nil {
		if c.committed, err = openCommitted(c.fs, c.target); err != nil {
			return err
		}
	}
	c.classified = *h
	c.verdict, err = c.committed.classify(*h)
	if err == nil && c.verdict == batchUnstable && wanted {
		err = c.awaitInFiles(h)
	}
	if x, ok := errors.AsType[*undecidedError](err); ok && c.o.Omit != nil {
		c.o.Omit(c.target.OmitOffsets(target.Corrupt, x.first, x.marker, "%v", x))
		return nil
	}
	if err == nil && c.verdict == batchUnstable && wanted {
		c.omitUnstable(h.BaseOffset)
		return scan.ErrStop
	}
	return err
}

func (c *catSink) omitUndecoded() {
	if c.undecoded != c.counted {
		c.o.omit(c.undecoded.omission(c.target))
	}
}
