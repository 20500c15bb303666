package inspect

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// Range selects a part of a partition. Offsets and times may be mixed. A side without a bound is open.
type Range struct {
	FromOffset, ToOffset *int64 // [from, to)
	FromTime, ToTime     *int64 // ms; each stands for the first record at or after that time
}

// CatOptions selects the records for [Cat].
type CatOptions struct {
	Range
	Keys      *regexp.Regexp // must match the key; may be nil
	Grep      *regexp.Regexp // must match the key, the value or a header; may be nil
	Committed bool           // return only the records that a read_committed consumer sees
	Control   bool           // include control records
	Limit     int64          // 0 means no limit
	// Warn receives a message for each part that cannot be read. It may be nil.
	Warn     func(text string)
	Progress func(bytes int64) // receives the bytes read; may be nil

	intactOnly bool // skip batches with a wrong checksum instead of trying to read them
}

const readChunk = 1 << 20

// Cat calls each for the records of a range, in order. It reports damage to Warn and skips it. Errors come from the
// disk or from each.
func Cat(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, each func(Record) error) error {
	log, err := target.OpenLog(fsys, t, cfg)
	if err != nil {
		return err
	}
	defer log.Close()
	c := &catter{fs: fsys, target: t, log: log, o: o, each: each}
	if o.Warn == nil {
		c.o.Warn = func(string) {}
	}
	from, to, err := bounds(log, o.Range)
	if err != nil {
		return err
	}
	c.from, c.to = from, to
	if o.Committed {
		if c.committed, err = openCommitted(fsys, t, c.o.Warn); err != nil {
			return err
		}
		defer c.committed.close()
	}
	err = c.run(c.batches)
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

// bounds resolves a range to the offsets [from, to).
func bounds(log *commitlog.Reader, r Range) (from, to int64, err error) {
	from, to = log.StartOffset(), log.EndOffset()
	if r.FromOffset != nil {
		from = max(from, *r.FromOffset)
	}
	if r.ToOffset != nil {
		to = min(to, *r.ToOffset)
	}
	at := func(ms int64) (int64, error) {
		f, ok, err := log.OffsetForTime(ms, log.EndOffset(), nil)
		if !ok {
			return log.EndOffset(), err
		}
		return f.Offset, err
	}
	if r.FromTime != nil {
		offset, err := at(*r.FromTime)
		if err != nil {
			return 0, 0, err
		}
		from = max(from, offset)
	}
	if r.ToTime != nil {
		offset, err := at(*r.ToTime)
		if err != nil {
			return 0, 0, err
		}
		to = min(to, offset)
	}
	return from, to, nil
}

type catter struct {
	fs        vfs.FS
	target    target.Target
	log       *commitlog.Reader
	o         CatOptions
	each      func(Record) error
	from, to  int64
	given     int64
	it        record.Iterator
	committed *committedView // nil unless o.Committed
	bases     []int64        // of the segments; loaded on first use
	reading   int64          // base of the segment that was read last
}

// run passes the range to consume in chunks of whole batches. consume returns the offset at which to continue.
func (c *catter) run(consume func(data []byte, at int64) (next int64, err error)) error {
	for at := c.from; at < c.to; {
		slice, err := c.log.Read(at, commitlog.ReadOptions{MaxBytes: readChunk, MinOneBatch: true, UpTo: c.log.EndOffset()})
		if err != nil {
			if !rawlog.IsDamage(err) {
				return err
			}
			c.o.Warn(err.Error())
			if at = c.afterDamage(at, err); at < 0 {
				return nil
			}
			continue
		}
		data, err := c.bytes(&slice)
		if err != nil {
			return err
		}
		next, err := consume(data, at)
		if err != nil {
			return err
		}
		if next <= at {
			if next = c.nextSegment(at); next < 0 {
				return nil
			}
		}
		at = next
	}
	return nil
}

// bytes reads a slice. When it enters a new segment it releases the previous one, which keeps memory bounded.
func (c *catter) bytes(slice *commitlog.Slice) ([]byte, error) {
	defer slice.Release()
	if c.reading != slice.SegmentBase {
		if err := c.log.UnloadSegment(c.reading); err != nil {
			return nil, err
		}
		c.reading = slice.SegmentBase
	}
	data, err := slice.Bytes()
	if c.o.Progress != nil {
		c.o.Progress(int64(len(data)))
	}
	return data, err
}

// afterDamage returns the offset at which to continue after a read hit damage: the next good batch of the segment, or
// else the next segment. It returns -1 if neither exists.
func (c *catter) afterDamage(at int64, err error) int64 {
	next := c.nextSegment(at)
	var damage *record.CorruptError
	if !errors.As(err, &damage) || damage.Pos < 0 {
		return next
	}
	f, err := c.fs.Open(damage.File)
	if err != nil {
		return next
	}
	defer f.Close()
	size, err := rawlog.FileSize(c.fs, damage.File)
	if err != nil {
		return next
	}
	search := batchlog.Search{Log: f, End: size, Base: c.baseOf(at)}
	search.Offsets = batchlog.Offsets{From: at + 1, Limit: rawlog.OffsetLimit(next)}
	match, ok, err := search.After(damage.Pos)
	if err != nil || !ok {
		return next
	}
	return match.Header.BaseOffset
}

// nextSegment returns the base offset of the first segment that starts after at, or -1.
func (c *catter) nextSegment(at int64) int64 {
	bases := c.segments()
	if i, _ := slices.BinarySearch(bases, at+1); i < len(bases) {
		return bases[i]
	}
	return -1
}

// segments returns the base offsets, or none if the folder cannot be listed.
func (c *catter) segments() []int64 {
	if c.bases == nil {
		c.bases = []int64{}
		if f, err := rawlog.ReadFolder(c.fs, c.target.Dir); err == nil {
			c.bases = f.Logs
		}
	}
	return c.bases
}

// batches processes the whole batches in data and returns the offset after the last one.
func (c *catter) batches(data []byte, at int64) (next int64, err error) {
	next = at
	for len(data) > 0 {
		h, entry, rest, err := record.NextEntry(data)
		if err != nil {
			if next == at && !errors.Is(err, record.ErrShort) {
				c.o.Warn(err.Error())
			}
			return next, nil
		}
		if err := c.batch(h, entry); err != nil {
			return next, err
		}
		if h.NextOffset() <= next {
			return next, nil // offsets that go backwards are damage
		}
		next, data = h.NextOffset(), rest
		if next >= c.to {
			return next, nil
		}
	}
	return next, nil
}

func (c *catter) batch(h record.Header, entry []byte) error {
	intact := record.ValidCRC(entry)
	if !intact {
		c.o.Warn((&record.CorruptError{File: c.file(h.BaseOffset), Pos: -1, Offset: h.BaseOffset,
			Reason: "wrong checksum"}).Error())
	}
	if c.committed != nil {
		if v, err := c.committed.judge(h); err != nil || v == batchHidden {
			return err
		} else if v == batchUnstable {
			return errStop
		}
	}
	if h.IsControl() && !c.o.Control || !intact && c.o.intactOnly {
		return nil
	}
	if err := c.it.Reset(entry, record.IterOptions{}); err != nil {
		c.o.Warn(err.Error())
		return nil
	}
	defer c.it.Close()
	for c.it.Next() {
		r := c.it.Record()
		if r.Offset < c.from || r.Offset >= c.to || !c.wanted(r) {
			continue
		}
		if err := c.each(viewRecord(h, r)); err != nil {
			return err
		}
		if c.given++; c.given == c.o.Limit {
			return errStop
		}
	}
	if err := c.it.Err(); err != nil {
		c.o.Warn(err.Error())
	}
	return nil
}

// baseOf returns the base offset of the segment that holds an offset.
func (c *catter) baseOf(offset int64) int64 {
	bases := c.segments()
	if i, _ := slices.BinarySearch(bases, offset+1); i > 0 {
		return bases[i-1]
	}
	return offset
}

func (c *catter) file(offset int64) string {
	return filepath.Join(c.target.Dir, layout.FileName(c.baseOf(offset), layout.Log))
}

func (c *catter) wanted(r *record.Record) bool {
	if c.o.Keys != nil && (r.Key == nil || !c.o.Keys.Match(r.Key)) {
		return false
	}
	if c.o.Grep == nil || c.o.Grep.Match(r.Key) || c.o.Grep.Match(r.Value) {
		return true
	}
	for _, h := range r.Headers {
		if c.o.Grep.Match(h.Key) || c.o.Grep.Match(h.Value) {
			return true
		}
	}
	return false
}

// errStop lets a callback end a walk early.
var errStop = errors.New("stop")
