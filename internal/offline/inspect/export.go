package inspect

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// ExportSummary describes the result of [Export].
type ExportSummary struct {
	Type      string `json:"type"` // "export"
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Dir       string `json:"dir"`         // the folder that was written
	From      int64  `json:"startOffset"` // of the first batch, which may start before the range
	To        int64  `json:"endOffset"`
	Batches   int64  `json:"batches"`
	Bytes     int64  `json:"bytes"`
	Left      int64  `json:"damagedBatches"` // damaged parts of the range that were skipped
}

// Export copies the batches of a range, unchanged, into a new folder under out, and writes indexes, a producer snapshot
// and leader epochs for them. It skips batches with a wrong checksum. progress, if not nil, receives the bytes written.
//
// The folder's name ends in ".part" until the copy is complete, and a failed copy is removed. If the folder already
// exists and is not empty, the error wraps os.ErrExist.
func Export(fsys vfs.FS, t target.Target, cfg commitlog.Config, r Range, out string, now time.Time,
	progress func(bytes int64)) (*ExportSummary, error) {
	log, err := target.OpenLog(fsys, t, cfg)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	from, to, err := bounds(log, r)
	if err != nil {
		return nil, err
	}
	s := &ExportSummary{Type: "export", Topic: t.Topic, Partition: t.Partition, Dir: filepath.Join(out, t.Name())}
	if entries, err := fsys.ReadDir(s.Dir); err == nil && len(entries) > 0 {
		return nil, &os.PathError{Op: "export to", Path: s.Dir, Err: os.ErrExist}
	}
	// out may be a log directory. A broker replaces a malformed checkpoint, so an error hides no entry.
	if starts, _ := checkpoint.ReadOffsets(fsys, filepath.Join(out,
		checkpoint.LogStartOffsetFile)); starts[t.TopicPartition()] > from {
		return nil, fmt.Errorf("%s still has the start offset %d of an earlier %s, so a broker would drop the records "+
			"below it: remove that line and lower the count in the second line, or export to another directory",
			filepath.Join(out, checkpoint.LogStartOffsetFile), starts[t.TopicPartition()], t.Name())
	}
	x := &exporter{fs: fsys, target: t, cfg: cfg, summary: s, now: now, dir: s.Dir + partSuffix, progress: progress}
	if err := x.makeDir(); err != nil {
		return nil, err
	}
	if err := x.copy(log, Range{FromOffset: &from, ToOffset: &to}); err != nil {
		return nil, errors.Join(err, fsys.RemoveAll(x.dir))
	}
	return s, nil
}

const partSuffix = ".part"

// makeDir creates the temporary folder, replacing one that an interrupted export left.
func (x *exporter) makeDir() error {
	if err := x.fs.RemoveAll(x.dir); err != nil {
		return err
	}
	return x.fs.MkdirAll(x.dir, 0o755)
}

// copy fills the temporary folder and then gives it its final name.
func (x *exporter) copy(log *commitlog.Reader, r Range) error {
	leave := func(error) error { x.summary.Left++; return nil }
	err := scan.Batches(log, scan.Options{Range: r, Damage: leave}, x.write)
	if x.to != nil {
		err = errors.Join(err, x.to.Close())
	} else if err == nil {
		err = errors.New("nothing to export: the range holds no batch")
	}
	if err != nil {
		return err
	}
	if err := x.fs.RemoveAll(x.summary.Dir); err != nil { // an empty folder may exist
		return err
	}
	if err := x.fs.Rename(x.dir, x.summary.Dir); err != nil {
		return err
	}
	return x.fs.SyncDir(filepath.Dir(x.dir))
}

type exporter struct {
	fs       vfs.FS
	target   target.Target
	cfg      commitlog.Config
	now      time.Time
	dir      string // the temporary folder
	progress func(bytes int64)
	to       *commitlog.Log
	summary  *ExportSummary
}

// write appends a batch as a follower would, so that it keeps its offsets and leader epoch.
func (x *exporter) write(h *record.Header, entry []byte) error {
	s := x.summary
	if x.to == nil {
		id, err := checkpoint.ReadPartitionMetadata(x.fs, filepath.Join(x.target.Dir, checkpoint.PartitionMetadataFile))
		if err != nil {
			id = kafka.ZeroUUID // the copy has none either
		}
		x.cfg.Preallocate = false
		x.to, err = commitlog.Open(commitlog.Options{
			FS: x.fs, Dir: x.dir, Topic: x.target.Topic, Partition: x.target.Partition, TopicID: id, Config: x.cfg,
			StartOffset: h.BaseOffset, Clock: func() time.Time { return x.now }, Clean: true,
		})
		if err != nil {
			return err
		}
		s.From = h.BaseOffset
	}
	info, err := x.to.AppendAsFollower(append([]byte(nil), entry...))
	if err != nil {
		return fmt.Errorf("write the batch at offset %d: %w", h.BaseOffset, err)
	}
	s.To = info.LastOffset + 1
	s.Batches++
	s.Bytes += int64(len(entry))
	if x.progress != nil {
		x.progress(int64(len(entry)))
	}
	return nil
}
