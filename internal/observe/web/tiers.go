package web

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/storage/segment"
)

// objectStorageTimeout limits the wait for remote storage, so that a request still has time to read local data.
const objectStorageTimeout = 10 * time.Second

// tieringPanel is the tiered storage panel of a topic that has remote segments or uploads them.
type tieringPanel struct {
	LocalBytes, RemoteBytes, RemoteSegments int64 // a remote segment with a local copy counts as local
	UncopiedBytes, UncopiedSegments         int64
	// LocalMs and LocalLimit are the local retention time and size. They are negative if unlimited.
	LocalMs, LocalLimit int64
	Copies              bool
	Uploads             []upload
	Failures            []string
}

type upload struct {
	Partition, Since              string
	Segment, DoneBytes, SizeBytes int64
}

// describeTiers describes the loaded partitions.
func (v *view) describeTiers() tieringPanel {
	t := tieringPanel{LocalBytes: v.Bytes - v.RemoteBytes, RemoteBytes: v.RemoteBytes}
	for _, p := range v.loaded {
		t.RemoteSegments += int64(p.timeline.RemoteSegments)
		if cfg := p.Log.Config(); cfg.RemoteCopyEnabled() {
			t.Copies, t.LocalMs, t.LocalLimit = true, cfg.Local().RetentionMs, cfg.Local().RetentionBytes
		}
		if p.Task == nil {
			continue
		}
		task := p.Task()
		t.UncopiedBytes, t.UncopiedSegments = t.UncopiedBytes+task.UncopiedBytes, t.UncopiedSegments+task.UncopiedSegments
		if u := task.Upload; u.SinceMs > 0 {
			t.Uploads = append(t.Uploads, upload{p.name(), v.formatTime(u.SinceMs), u.StartOffset, u.DoneBytes, u.SizeBytes})
		}
		if task.Copy.Text != "" {
			t.Failures = append(t.Failures, fmt.Sprintf("%s cannot be uploaded: %s", p.name(), task.Copy.Text))
		}
	}
	return t
}

func (t *tieringPanel) add(o tieringPanel) {
	t.LocalBytes, t.RemoteBytes = t.LocalBytes+o.LocalBytes, t.RemoteBytes+o.RemoteBytes
	t.RemoteSegments += o.RemoteSegments
	t.UncopiedBytes, t.UncopiedSegments = t.UncopiedBytes+o.UncopiedBytes, t.UncopiedSegments+o.UncopiedSegments
	if o.Copies {
		t.Copies, t.LocalMs, t.LocalLimit = true, o.LocalMs, o.LocalLimit
	}
	t.Uploads = atMost(append(t.Uploads, o.Uploads...), maxRows)
	t.Failures = atMost(append(t.Failures, o.Failures...), maxSegmentRows)
}

func (v *view) tieringPanel() *tieringPanel {
	if v.tiering.RemoteSegments == 0 && !v.tiering.Copies {
		return nil
	}
	return new(v.tiering)
}

// loadRemoteIndexes downloads the indexes of remote segments for a static report or a zoomed-in chart.
func (v *view) loadRemoteIndexes() {
	zoomedIn := v.from != unset || v.to != unset
	if v.RemoteBytes == 0 || !zoomedIn && !v.inReport() {
		return
	}
	from, to := v.window()
	if err := timeline.LoadRemoteIndexes(v.timelines(), from, to); err != nil {
		v.problems = append(v.problems, fmt.Sprintf("Remote segments are drawn without their indexes: %v", err))
	}
}

// hasMetadataOnly reports whether the chart has a remote segment of a partition whose indexes were not read.
func (v *view) hasMetadataOnly(p *loadedPartition) bool {
	from, to := v.window()
	return slices.ContainsFunc(p.timeline.Placed[:p.timeline.RemoteSegments], func(s timeline.Segment) bool {
		return s.MetadataOnly() && s.From < to && s.To >= from
	})
}

// readTiers reads one partition for a step, with readLast for a live tail and otherwise with readForward. It uses a
// reader for both tiers if the log has remote-only records. If remote storage fails, it skips to the local records, and
// returns them with the error. storeCtx is the context for requests to object storage.
func (r *recordReader) readTiers(ctx, storeCtx context.Context, p Partition, cursor *partitionCursor) ([]row, error) {
	read, from, localStart := r.readForward, cursor.Next, p.Log.LocalStartOffset()
	if r.Show == showTail {
		read, from = r.readLast, max(from, cursor.End-pageRecords)
	}
	if cursor.Start >= localStart || from >= localStart && r.Show == showTail {
		return read(ctx, p, cursor)
	}
	both := p
	var rows []row
	var err error
	if both.Log, err = p.Log.TieredLog(storeCtx).Reader(); err == nil {
		if rows, err = read(ctx, both, cursor); !errors.Is(err, segment.ErrRemoteFailed) {
			return rows, err
		}
		if storeCtx.Err() != nil && r.leaveToNextStep(from, cursor) {
			return rows, nil
		}
	} else if from >= localStart {
		return read(ctx, p, cursor)
	} else if from == unset {
		localStart = max(localStart, r.nearLocal(ctx, p))
	}
	if r.Show == showRecord {
		return rows, err
	}
	cursor.Next = localStart
	more, localErr := read(ctx, p, cursor)
	return append(rows, more...), errors.Join(fmt.Errorf("remote records were skipped: %w", err), localErr)
}

// leaveToNextStep reports whether a timeout only means that object storage is slow, and if so keeps the position for
// the next read step (see askRecords). All partitions of a step share the timeout, so the later ones may have had no
// time at all.
func (r *recordReader) leaveToNextStep(from int64, cursor *partitionCursor) bool {
	madeProgress := cursor.Next > max(from, cursor.Start)
	if madeProgress && !cursor.finished() {
		return true
	}
	if r.Show == showTail || r.Show == showRecord || r.downloads.Bytes.Load() == 0 {
		return false
	}
	cursor.Next = from
	return true
}

// nearLocal returns an offset shortly before the requested time in a log whose remote part is unknown, or 0.
func (r *recordReader) nearLocal(ctx context.Context, p Partition) int64 {
	log, err := r.cache.Open(ctx, p.Log)
	if err != nil {
		return 0
	}
	offset, _ := log.OffsetNear(timeline.ClampTimestamp(r.At), r.now.UnixMilli()) // the following read reports disk errors
	return offset
}
