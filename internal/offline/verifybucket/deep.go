package verifybucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/vfs"
)

// deepCheck downloads one remote segment and verifies its batches and indexes.
type deepCheck struct {
	*partitionCheck
	current, previous *remoteSegment // previous ends where this segment begins, or is nil
	verify.RemoteSegmentReport
	unreadable  error
	object      int // which of the segment's objects is unreadable
	badKeyIndex error
}

// readRecords checks the batches and indexes of the segments that the logs use.
func (v *verifier) readRecords(ctx context.Context, all []*partitionCheck) error {
	if !v.Deep {
		return nil
	}
	var checks []*deepCheck
	total := int64(0)
	for _, pc := range all {
		var previous *remoteSegment
		for _, c := range pc.segments {
			if !pc.needs(c) || !c.intact() || c.corrupt {
				continue
			}
			if previous != nil && previous.EndOffset+1 != c.StartOffset {
				previous = nil
			}
			checks = append(checks, &deepCheck{partitionCheck: pc, current: c, previous: previous})
			total += int64(c.SizeBytes)
			previous = c
		}
	}
	add, end := v.Progress("verify", total)
	err := forEachParallel(ctx, verify.Workers(v.Jobs), checks, func(ctx context.Context, r *deepCheck) error {
		err := r.read(ctx, add)
		switch {
		case isInaccessible(err): // checkAccess reports it
			r.RemoteSegmentReport = verify.RemoteSegmentReport{}
			r.current.vanished, r.current.archived = errors.Is(err, bucket.ErrNotFound), errors.Is(err, bucket.ErrArchived)
		case err != nil && StoreFailed(ctx, err):
			return err
		default:
			r.unreadable = err
			r.current.downloaded = err == nil
		}
		return nil
	})
	end()
	if err != nil {
		return err
	}
	for _, r := range checks {
		r.reportAll()
	}
	return nil
}

const deepCheckDir = "/segment"

func (d *deepCheck) read(ctx context.Context, progress func(int64)) error {
	c, memory := d.current, vfs.NewMem()
	files, next := d.Store.Files(c.Segment), c.EndOffset+1
	input := verify.RemoteSegment{Base: c.StartOffset, Next: next, Epochs: c.Epochs, Snapshots: []int64{next},
		Progress: progress,
		Target:   target.Target{Dir: deepCheckDir, Topic: d.id.Topic, Partition: d.id.Partition}, LogStart: d.log.Start}
	if err := memory.MkdirAll(deepCheckDir, 0o755); err != nil {
		return err
	}
	d.object = indexesObject
	for suffix, base := range map[string]int64{layout.OffsetIndex: c.StartOffset, layout.TimeIndex: c.StartOffset,
		layout.TxnIndex: c.StartOffset, layout.Snapshot: next} {
		if err := download(ctx, files, suffix, memory, base); err != nil {
			return err
		}
	}
	if d.previous != nil { // a bad snapshot is reported by the previous segment's check
		err := download(ctx, d.Store.Files(d.previous.Segment), layout.Snapshot, memory, c.StartOffset)
		if err == nil {
			input.Snapshots = []int64{c.StartOffset, next}
		} else if StoreFailed(ctx, err) && !isInaccessible(err) {
			return err
		}
	}
	d.object = logObject
	log, err := files.Open(ctx, layout.Log)
	if err != nil {
		return err
	}
	name := filepath.Join(deepCheckDir, layout.FileName(c.StartOffset, layout.Log))
	if err := vfs.ReplaceFile(memory, name, nil); err != nil {
		return err
	}
	input.FS = remoteLogFS{memory, name, log}
	if d.RemoteSegmentReport, err = input.Check(); err != nil {
		return err
	}
	return d.readKeyIndex(ctx)
}

// maxPartBytes limits an index or a snapshot, which is read into memory.
const maxPartBytes = 256 << 20

func download(ctx context.Context, files segment.RemoteFiles, suffix string, to vfs.FS, base int64) error {
	f, err := files.Open(ctx, suffix)
	if err != nil {
		return err
	}
	if f.Size() > maxPartBytes {
		return fmt.Errorf("the manifest claims %d bytes for the part %s", f.Size(), suffix)
	}
	data := make([]byte, f.Size())
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, f.Size()), data); err != nil {
		return err
	}
	if suffix == layout.Snapshot {
		if _, err := producerstate.DecodeSnapshot(data); err != nil {
			return err
		}
	}
	return vfs.ReplaceFile(to, filepath.Join(deepCheckDir, layout.FileName(base, suffix)), data)
}

// remoteLogFS is a file system that serves a remote log file in place of an empty placeholder.
type remoteLogFS struct {
	vfs.FS
	name string
	log  segment.RemoteFile
}

func (r remoteLogFS) Open(name string) (vfs.File, error) {
	f, err := r.FS.Open(name)
	if err != nil || name != r.name {
		return f, err
	}
	return remoteLog{f, r.log}, nil
}

type remoteLog struct {
	vfs.File
	log segment.RemoteFile
}

func (f remoteLog) ReadAt(p []byte, pos int64) (int, error) { return f.log.ReadAt(p, pos) }

func (f remoteLog) Stat() (fs.FileInfo, error) {
	info, err := f.File.Stat()
	return sizedInfo{info, f.log.Size()}, err
}

type sizedInfo struct {
	fs.FileInfo
	size int64
}

func (r sizedInfo) Size() int64 { return r.size }

// reportAll reports the findings under their object keys. No repair changes an object.
func (d *deepCheck) reportAll() {
	c := d.current
	d.Summary.Batches += d.Batches
	d.Summary.Records += d.Records
	d.Summary.Bytes += d.Bytes
	if d.unreadable != nil {
		d.reportUnreadable(c, d.object, d.unreadable)
		return
	}
	d.reportKeyIndex()
	for _, f := range d.RemoteSegmentReport.Findings {
		object, pos := logObject, f.Pos
		if suffix := filepath.Ext(f.File); suffix != layout.Log {
			object, f.What = indexesObject, f.What+" (in the "+suffix+" part of the object)"
		}
		if f.Severity == verify.Error {
			d.healthy = false
		}
		if !strings.HasPrefix(f.Repair, "none") {
			f.Repair = "none, unless object storage or a backup has an intact version of the object"
		}
		d.report(d.id, d.displayKey(c.keys[object]), f)
		d.Result.Findings[len(d.Result.Findings)-1].Pos = pos
	}
	if d.Batches > 0 && d.LargestTimestamp > c.MaxTimestamp {
		d.report(d.id, d.displayKey(c.keys[manifestObject]), verify.Finding{Severity: verify.Error, Kind: DescriptionWrong,
			Offset: c.StartOffset, Repair: "none: the broker uploaded the segment with this metadata",
			What: fmt.Sprintf("wrong maximum timestamp: the segment's metadata has %d, but a batch has %d", c.MaxTimestamp,
				d.LargestTimestamp),
			Breaks: "timestamp lookups can skip the segment, and retention deletes it early"})
	}
}
