package rescue

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"unsafe"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// searched is a segment with the result of its search.
type searched struct {
	segmentFile
	matches   int
	goodBytes int64
}

// search reports the matching records of the segments, and counts them. It reads the files whole, even below the log
// start offset, and fails at damage, which could hide a matching record.
func (c *cutter) search(t target.Target, segments []searched, progress func(int64)) error {
	if len(segments) == 0 {
		return nil
	}
	log, err := commitlog.OpenReader(commitlog.Options{FS: c.FS, Dir: t.Dir, Topic: t.Topic, Partition: t.Partition,
		Config: commitlog.DefaultConfig()})
	if err != nil {
		return err
	}
	defer log.Close()
	for len(segments) > 0 {
		n := 1
		for n < len(segments) && segments[n].base == segments[n-1].limit {
			n++
		}
		if err := c.searchAdjacent(t, log, segments[:n], progress); err != nil {
			return err
		}
		segments = segments[n:]
	}
	return nil
}

func (c *cutter) searchAdjacent(t target.Target, log *commitlog.Reader, run []searched, progress func(int64)) error {
	o := scan.Options{Range: scan.Range{FromOffset: &run[0].base, ToOffset: &run[len(run)-1].limit}}
	o.Damage = func(err error) error {
		if damage := batchlog.AsDamage(err); damage != nil {
			return adviseRepair(damage)
		}
		return err
	}
	newPart := func() *cutFindings { return &cutFindings{cutter: c, target: &t, census: keyCensus{wanted: c.keys}} }
	at := 0
	err := scan.Records(log, o, newPart, func(f *cutFindings) error {
		for f.lastOffset >= run[at].limit {
			at++
		}
		run[at].matches += len(f.removed)
		run[at].goodBytes += f.bytes
		progress(f.bytes)
		c.take(f)
		return c.ctx.Err()
	})
	for _, s := range run {
		if err == nil && s.goodBytes < s.size {
			err = c.explainRest(s)
		}
	}
	return err
}

// explainRest returns what is wrong with the bytes after the last good batch of a segment, where a scan may end.
func (c *cutter) explainRest(s searched) error {
	return withFile(c.FS, s.path(layout.Log), func(in vfs.File, _ fs.FileInfo) error {
		r := s.batches(in, true)
		for r.Next() {
			if err := c.ctx.Err(); err != nil {
				return err
			}
		}
		return cmp.Or(adviseRepair(r.Err()), fmt.Errorf("%s has changed while it was searched", s.path(layout.Log)))
	})
}

// take reports a part's findings, and adds them to those of the log.
func (c *cutter) take(f *cutFindings) {
	for _, offset := range f.markers {
		c.leave("marker", "%s: offset %d is the marker that ends a transaction, and must stay", f.target.Name(), offset)
	}
	for _, r := range f.removed {
		c.Report(r)
	}
	for _, keys := range f.left {
		c.left.add(keys)
	}
	c.census.add(f.census)
}

// cutFindings is the [scan.Part] of a search. It only reads its cutter, which all parts share.
type cutFindings struct {
	cutter *cutter
	target *target.Target

	lastOffset, bytes int64 // of the batches
	removed           []Removed
	markers           []int64 // those that the user has selected
	census            keyCensus
	left              leftKeysByKind
}

func (f *cutFindings) Batch(h *record.Header, entry []byte, again bool) bool {
	if f.lastOffset = h.LastOffset; !again {
		f.bytes += int64(len(entry))
	}
	if h.IsControl() && slices.Contains(f.cutter.Offsets, [2]int64{h.BaseOffset, h.BaseOffset}) {
		f.markers = append(f.markers, h.BaseOffset)
	}
	return f.cutter.mayHoldCandidate(h)
}

func (f *cutFindings) Add(r *record.Record) (grown int) {
	if !f.cutter.overlaps(r.Offset, r.Offset) {
		return 0
	}
	f.census.count(r)
	v := f.cutter.keys.judge(r)
	if !v.match {
		if v.kind != "" {
			f.left.add(leftKeys{kind: v.kind, reason: v.reason, first: r.Offset, count: 1})
		}
		return 0
	}
	f.removed = append(f.removed, Removed{Type: "removed", Topic: f.target.Topic, Partition: f.target.Partition,
		Offset: r.Offset, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), ValueBytes: r.ValueSize, DecodedKey: v.decoded})
	if grown = int(unsafe.Sizeof(Removed{})) + len(r.Key); v.decoded != nil {
		grown += cap(v.decoded.JSON)
	}
	return grown
}
