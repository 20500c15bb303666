package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/batchlog"
	"tidemark/record"
	"tidemark/vfs"
)

const readBytes = 256 << 10

// Log is a partition of a restore point.
type Log struct {
	Topic *Topic
	Name  kafka.TopicPartition
	*Partition
	Dir string

	backup Dir
	newest int // the last point at the time when Dir was determined
}

// locator finds the copies that restore points use.
type locator struct {
	Dir
	newest       int
	retiredAfter map[string][]int // ascending point numbers by partition
}

func (d Dir) locator() (*locator, error) {
	points, err := d.manifests()
	if err != nil {
		return nil, err
	}
	numbers, err := d.numbers(retiredDir, strconv.Itoa)
	at := &locator{Dir: d, newest: slices.Max(slices.Concat(points, numbers, []int{0})), retiredAfter: map[string][]int{}}
	for _, n := range numbers {
		names, err := d.list(d.retired(n))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			at.retiredAfter[name] = append(at.retiredAfter[name], n)
		}
	}
	return at, err
}

// logs gives each partition the first copy that was retired after the point, or else the current one.
func (at *locator) logs(p *Point) (logs []Log) {
	for _, t := range p.Topics {
		for i, part := range t.Partitions {
			tp := kafka.TopicPartition{Topic: t.Name, Partition: int32(i)}
			dir, retired := at.live(tp), at.retiredAfter[tp.String()]
			if k, _ := slices.BinarySearch(retired, p.Number); k < len(retired) {
				dir = filepath.Join(at.retired(retired[k]), tp.String())
			}
			logs = append(logs, Log{Topic: t, Name: tp, Partition: part, Dir: dir, backup: at.Dir, newest: at.newest})
		}
	}
	return logs
}

// Logs returns the partitions of a restore point, in its order.
func (d Dir) Logs(p *Point) ([]Log, error) {
	at, err := d.locator()
	if err != nil {
		return nil, err
	}
	return at.logs(p), nil
}

func (l Log) isLive() bool { return l.Dir == l.backup.live(l.Name) }

// currentDir differs from Dir if a writer has retired the copy in the meantime.
func (l Log) currentDir() string {
	for n, more := l.newest, l.isLive(); more; n++ {
		dir := filepath.Join(l.backup.retired(n), l.Name.String())
		if found, _ := l.backup.exists(dir); found { // after an error, the checksums reject a wrong copy
			return dir
		}
		more, _ = l.backup.exists(l.backup.Manifest(n + 1))
	}
	return l.Dir
}

// open opens a segment, and checks that it is long enough.
func (l Log) open(s Segment) (vfs.File, error) {
	name := filepath.Join(l.Dir, s.name())
	f, err := l.backup.FS.Open(name)
	if dir := l.currentDir(); dir != l.Dir {
		if err == nil {
			_ = f.Close() // it may belong to the next copy
		}
		f, err = l.backup.FS.Open(filepath.Join(dir, s.name()))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, s.checkSize(name, -1)
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil {
		err = s.checkSize(name, info.Size())
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// checkSize takes -1 for the size of a missing file.
func (s Segment) checkSize(name string, size int64) error {
	switch {
	case max(size, 0) >= s.Bytes:
		return nil
	case size < 0:
		return fmt.Errorf("%s is missing", name)
	}
	return fmt.Errorf("%s is truncated: it has %d of %d bytes", name, size, s.Bytes)
}

// Read passes the batches of the restore point to emit, which may change them, but must not keep them. Some corruption
// shows only at the end of a segment, so the caller must discard all batches after an error.
func (l Log) Read(emit func(batches []byte) error) error {
	if _, err := l.backup.list(l.Dir); err != nil {
		return err
	}
	for _, s := range l.Files.Segments {
		if s.Bytes == 0 {
			continue
		}
		if err := l.readSegment(s, emit); err != nil {
			return err
		}
	}
	return nil
}

func (l Log) readSegment(s Segment, emit func([]byte) error) error {
	f, err := l.open(s)
	if err != nil {
		return err
	}
	defer f.Close()
	var r batchlog.Reader
	var pending []byte
	name, seen := filepath.Join(l.Dir, s.name()), Segment{Base: s.Base}
	r.Reset(f, 0, s.Bytes, batchlog.Options{Name: name, Base: s.Base, Limit: l.Files.Next, MaxBatchBytes: int(s.Bytes)})
	for r.Next() {
		batch, err := r.Batch()
		if err != nil || !record.ValidCRC(batch) {
			return cmp.Or(err, corrupt(name, batchlog.WrongChecksum))
		}
		if len(pending) >= readBytes {
			if err := emit(pending); err != nil {
				return err
			}
			pending = pending[:0]
		}
		seen.add(batch)
		if h := r.Header(); h.LastOffset >= l.Start &&
			(h.LastOffset < l.PlainEnd || h.LastOffset < l.End && h.IsTransactional()) {
			pending = append(pending, batch...)
		}
	}
	if seen != s {
		return cmp.Or(r.Err(), corrupt(name, batchlog.WrongChecksum))
	}
	if len(pending) == 0 {
		return nil
	}
	return emit(pending)
}
