package export

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
	"tidemark/vfs"
)

// SegmentsSummary describes the result of [Segments].
type SegmentsSummary struct {
	Type         string `json:"type"` // "export"
	Topic        string `json:"topic"`
	Partition    int32  `json:"partition"`
	Dir          string `json:"dir"`         // the directory that was written
	From         int64  `json:"startOffset"` // the first batch may start before the range
	To           int64  `json:"endOffset"`
	Batches      int64  `json:"batches"`
	Bytes        int64  `json:"bytes"`
	CorruptParts int64  `json:"damagedBatches"` // corrupt parts of the range that were skipped
	// Outside counts the exported records whose timestamps are outside the requested time range, if there is one.
	Outside int64 `json:"outsideRecords"`
	// Stable is below To if the export ends inside a transaction.
	Stable int64 `json:"lastStableOffset"`
}

// ErrEmptyRange is the error of [Segments] for a range without records.
var ErrEmptyRange = errors.New("nothing to export: the range contains no batches")

// Segments copies the batches of a range, unchanged, into a new directory under out, and writes indexes, a producer
// snapshot and leader epochs for them. It skips batches with a wrong checksum. It uses only the Range, Progress,
// Usage and Omit of o.
//
// The copy has no gaps. For a time range, it runs from the first to the last record in that range, and includes all
// records between them. If the log start offset is inside the first batch, the records below it are removed.
//
// The directory's name ends in ".part" until the copy is complete, and a failed copy is removed. If the directory
// already exists and is not empty, the error wraps os.ErrExist.
func Segments(fsys vfs.FS, t target.Target, cfg commitlog.Config, o inspect.CatOptions, out string,
	now time.Time) (*SegmentsSummary, error) {
	log, err := target.OpenForScan(o.Usage.Counting(fsys), t, cfg)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	s := &SegmentsSummary{Type: "export", Topic: t.Topic, Partition: t.Partition, Dir: filepath.Join(out, t.Name())}
	if entries, err := fsys.ReadDir(s.Dir); err == nil && len(entries) > 0 {
		return nil, &os.PathError{Op: "export to", Path: s.Dir, Err: os.ErrExist}
	}
	x := &exporter{fs: fsys, target: t, cfg: cfg, summary: s, now: now, dir: s.Dir + partSuffix,
		logStart: log.StartOffset(), timed: o.Timed(), corruption: map[string]bool{}}
	options := scan.Options{Range: o.Range, OnCorruption: x.skipCorrupt, Progress: o.Progress, Usage: o.Usage}
	if x.timed && o.Progress != nil {
		options.Progress = func(n int64) { o.Progress(n / 2) } // there are two passes
	}
	span, err := scan.FindOffsetSpan(log, options)
	if err := errors.Join(err, o.CheckEnd(t, log)); err != nil {
		return nil, err
	}
	// The destination may be a log directory. A malformed checkpoint can be ignored, because the broker replaces it.
	if starts, _ := t.Checkpoints.ReadOffsets(fsys, filepath.Join(out,
		checkpoint.LogStartOffsetFile)); starts[t.TopicPartition()] > span.From {
		return nil, fmt.Errorf("%s still has the start offset %d of an earlier %s, so a broker would drop the records "+
			"below it: remove that line and lower the count in the second line, or export to another directory",
			filepath.Join(out, checkpoint.LogStartOffsetFile), starts[t.TopicPartition()], t.Name())
	}
	if err := x.makeDir(); err != nil {
		return nil, err
	}
	options.Range = scan.Range{ToOffset: &span.To}
	options.Window = &scan.Window{From: span.From, To: span.To, Contiguous: true}
	if o.ToTime == nil || *o.ToTime > now.UnixMilli() || span.To == log.EndOffset() {
		options.ToOffset = o.ToOffset // compaction may replace records with new ones that are in the range too
	}
	if err := x.copy(log, options); err != nil {
		return nil, errors.Join(err, fsys.RemoveAll(x.dir))
	}
	if x.timed && t.Source != nil { // compaction may have changed the records since the first pass
		if span, err = x.spanInCopy(o.Range); err != nil {
			return nil, err
		}
	}
	s.CorruptParts = int64(len(x.corruption))
	s.Outside = x.records - span.Records
	return s, nil
}

func (x *exporter) spanInCopy(r scan.Range) (*scan.OffsetSpan, error) {
	s := x.summary
	log, err := target.OpenLog(x.fs, target.Target{Dir: s.Dir, Topic: s.Topic, Partition: s.Partition}, x.cfg)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	return scan.FindOffsetSpan(log, scan.Options{Range: r, OnCorruption: func(error) error { return nil }})
}

const partSuffix = ".part"

// makeDir creates the temporary directory, replacing one that an interrupted export left.
func (x *exporter) makeDir() error {
	if err := x.fs.RemoveAll(x.dir); err != nil {
		return err
	}
	return x.fs.MkdirAll(x.dir, 0o755)
}

// copy fills the temporary directory and then gives it its final name.
func (x *exporter) copy(log scan.Log, o scan.Options) error {
	err := scan.Batches(log, o, x.write)
	if x.to != nil {
		x.summary.Stable = x.to.LastStableOffset(x.to.EndOffset())
		err = errors.Join(err, x.to.Close())
	} else if err == nil {
		err = ErrEmptyRange
	}
	if err != nil {
		return err
	}
	if err := x.fs.RemoveAll(x.summary.Dir); err != nil { // an empty directory may exist
		return err
	}
	if err := x.fs.Rename(x.dir, x.summary.Dir); err != nil {
		return err
	}
	return x.fs.SyncDir(filepath.Dir(x.dir))
}

type exporter struct {
	fs      vfs.FS
	target  target.Target
	cfg     commitlog.Config
	now     time.Time
	dir     string // the temporary directory
	to      *commitlog.Log
	summary *SegmentsSummary

	logStart   int64
	timed      bool
	records    int64           // data records written; counted only if timed
	corruption map[string]bool // keyed by message, because the search and the copy can hit the same corruption
}

func (x *exporter) skipCorrupt(corruption error) error {
	x.corruption[corruption.Error()] = true
	return nil
}

// topicID returns zero if the original has no topic id.
func (x *exporter) topicID() kafka.UUID {
	if x.target.Source != nil {
		return x.target.Source.Info().TopicID
	}
	id, err := checkpoint.ReadPartitionMetadata(x.fs, filepath.Join(x.target.Dir, checkpoint.PartitionMetadataFile))
	if err != nil {
		return kafka.ZeroUUID
	}
	return id
}

// extentOf returns the offset at which a batch begins, and the number of its records. It decodes only a compressed
// message of magic 0 or 1, whose header has neither.
func extentOf(h *record.Header, entry []byte) (first, records int64) {
	first = h.BaseOffset
	if h.Count >= 0 {
		return first, int64(h.Count)
	}
	var it record.Iterator
	defer it.Close()
	for err := it.Reset(entry, record.IterOptions{SkipKV: true}); err == nil && it.Next(); {
		first = min(first, it.Record().Offset)
		records++
	}
	return first, records
}

// withoutDeleted removes the records below the log start offset, because the copy has no checkpoint that hides them.
func (x *exporter) withoutDeleted(h *record.Header, entry []byte) (*record.Header, []byte, error) {
	if first, _ := extentOf(h, entry); first >= x.logStart || h.IsControl() {
		return h, entry, nil
	}
	entry, err := rawlog.RemoveRecords(entry, record.NoTimestamp, func(r *record.Record) bool {
		return r.Offset < x.logStart
	})
	if err != nil {
		return nil, nil, err
	}
	return new(record.Batch(entry).Header()), entry, nil
}

// write appends a batch as a follower would, so that it keeps its offsets and leader epoch.
func (x *exporter) write(h *record.Header, entry []byte) error {
	s := x.summary
	if x.to == nil {
		var err error
		if h, entry, err = x.withoutDeleted(h, entry); err != nil {
			return fmt.Errorf("remove the records below the log start offset %d: %w", x.logStart, err)
		}
		x.cfg.Preallocate = false
		s.From, _ = extentOf(h, entry)
		x.to, err = commitlog.Open(commitlog.Options{
			FS: x.fs, Dir: x.dir, Topic: x.target.Topic, Partition: x.target.Partition, TopicID: x.topicID(),
			Config: x.cfg, Clock: func() time.Time { return x.now },
			LastRun: recovery.LastRun{StartOffset: s.From, Clean: true},
		})
		if err != nil {
			return err
		}
	}
	info, err := x.to.AppendAsFollower(append([]byte(nil), entry...))
	if err != nil {
		return fmt.Errorf("write the batch at offset %d: %w", h.BaseOffset, err)
	}
	s.To = info.LastOffset + 1
	s.Batches++
	if x.timed && !h.IsControl() {
		_, records := extentOf(h, entry)
		x.records += records
	}
	s.Bytes += int64(len(entry))
	return nil
}
