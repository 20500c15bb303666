package backup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// View is a file system in which a backup looks like a broker's log directory, with all indexes. Other paths are those
// of the underlying file system.
type View struct {
	vfs.FS
	Root       string // the absolute path of the backup
	Point      *Point // the selected point, or else the last readable one, which may be empty
	Partitions []*ViewPartition

	workDir string
	byName  map[string]*ViewPartition
	files   viewFiles // in the root
}

// ViewPartition is a partition directory of a [View].
type ViewPartition struct {
	// Name has the topic id after the topic's name if a later topic has the same name.
	Name       kafka.TopicPartition
	SourceName kafka.TopicPartition
	Dir        string // of the copy
	// InPoint means that the view's point uses the copy.
	InPoint bool
	// HasOthers means that the view omits other copies of the partition, or earlier segments of this one.
	HasOthers bool

	log   Log                       // has no topic and partition unless InPoint
	from  int64                     // the lowest base offset to show
	files func() (viewFiles, error) // nil if the copy is shown as it is
}

// View shows the partitions as a restore of a point would create them. For point 0, it shows the latest copy of each
// partition, including those of deleted topics, from the log start offset of its oldest point.
func (d Dir) View(point int) (*View, error) {
	at, err := d.locator()
	if err != nil {
		return nil, err
	}
	v := &View{FS: d.FS, byName: map[string]*ViewPartition{}, files: viewFiles{}}
	v.workDir, _ = filepath.Abs(".") // absolute paths work without it
	v.Root = v.absolute(d.Path)
	if v.Point, err = d.pointToView(point); err != nil {
		return nil, err
	}
	starts := checkpoint.Offsets{}
	for _, l := range at.logs(v.Point) {
		v.byName[l.Name.String()] = &ViewPartition{Name: l.Name, SourceName: l.Name, Dir: l.Dir, InPoint: true, log: l}
		starts[l.Name] = l.Start
	}
	v.files.add(layout.LockFile, nil) // identifies a log directory
	if point == 0 {
		v.addOtherCopies(at)
		v.hideHeldSegments(at)
		starts = v.oldestStarts(at)
	}
	if point != 0 || len(starts) > 0 {
		v.files.add(checkpoint.CleanShutdownFile, nil) // without it, readers would doubt the log start offsets
		err = v.files.write(checkpoint.LogStartOffsetFile, func(fsys vfs.FS, name string) error {
			return checkpoint.WriteOffsets(fsys, name, starts)
		})
	}
	for _, name := range slices.Sorted(maps.Keys(v.byName)) {
		p := v.byName[name]
		p.files = sync.OnceValues(func() (viewFiles, error) {
			if point == 0 {
				return p.log.copyFiles(p.from)
			}
			return p.log.pointFiles(v.Point.TimeMs)
		})
		v.Partitions = append(v.Partitions, p)
		v.files[name] = &viewFile{name: name, isDir: true}
	}
	return v, err
}

func (d Dir) pointToView(point int) (*Point, error) {
	numbers, err := d.Points()
	switch {
	case err != nil:
		return nil, err
	case slices.Contains(numbers, point):
		return d.Read(point)
	case point != 0:
		return nil, fmt.Errorf("%s has no restore point %d; tidemark backup list shows its points", d.Path, point)
	}
	for _, n := range slices.Backward(numbers) {
		if p, err := d.Read(n); err == nil || errors.Is(err, ErrNewer) {
			return p, err
		}
	}
	return &Point{}, nil
}

// addOtherCopies adds the partitions that the point lacks.
func (v *View) addOtherCopies(at *locator) {
	ids := map[string]kafka.UUID{}
	for _, t := range v.Point.Topics {
		ids[t.Name] = t.ID
	}
	for _, c := range slices.Backward(at.stored) {
		// The internal topics have many copies, and are never created again.
		if p := v.byName[c.name.String()]; p != nil && (p.Dir == c.dir || kafka.IsInternalTopic(c.name.Topic)) {
			continue
		}
		id, err := checkpoint.ReadPartitionMetadata(at.FS, filepath.Join(c.dir, layout.PartitionMetadataFile))
		if err != nil && !at.hasLog(c.dir) {
			continue
		}
		name := c.name
		if ids[name.Topic] = cmp.Or(ids[name.Topic], id); err == nil && id != ids[name.Topic] {
			name.Topic = fmt.Sprintf("%.226s-%v", name.Topic, id) // at most the 249 characters of a topic name
		}
		if p := v.byName[name.String()]; p != nil {
			p.HasOthers = true
			continue
		}
		v.byName[name.String()] = &ViewPartition{Name: name, SourceName: c.name, Dir: c.dir,
			log: Log{Name: c.name, Dir: c.dir, backup: at.Dir}}
	}
}

// hideHeldSegments omits the segments of a held point if the following ones have expired. Those may have had the
// markers of its transactions.
//
// A gap in the point numbers shows where that can happen. For example, if point 3 ends a copy at offset 100, and the
// next remaining point, 7, begins it at offset 500, the view starts at 500.
func (v *View) hideHeldSegments(at *locator) {
	numbers, _ := at.Points() // pointToView has checked the error
	next, from := map[string]int64{}, map[string]int64{}
	for i, n := range numbers {
		afterGap, beforeGap := i > 0 && numbers[i-1] < n-1, i+1 < len(numbers) && numbers[i+1] > n+1
		if !afterGap && !beforeGap {
			continue
		}
		p, err := at.Read(n)
		if err != nil {
			continue
		}
		for _, l := range at.logs(p) {
			if end, found := next[l.Dir]; found && afterGap && end < l.Files.Segments[0].Base {
				from[l.Dir] = l.Files.Segments[0].Base
			}
			next[l.Dir] = l.Files.Next
		}
	}
	for _, p := range v.byName {
		if p.from = from[p.Dir]; p.from > 0 {
			p.HasOthers = true
		}
	}
}

// oldestStarts returns the log start offsets above 0 that the copies have in their oldest points. A segment can still
// hold earlier records, which were deleted before any remaining point.
func (v *View) oldestStarts(at *locator) checkpoint.Offsets {
	unknown, starts := map[string]*ViewPartition{}, checkpoint.Offsets{}
	for _, p := range v.byName {
		if !p.InPoint || p.log.Start > 0 { // a log start offset never decreases
			unknown[p.Dir] = p
		}
	}
	numbers, _ := at.Points() // pointToView has checked the error
	for i := 0; i < len(numbers) && len(unknown) > 0; i++ {
		point, err := at.Read(numbers[i])
		if err != nil {
			continue
		}
		for _, l := range at.logs(point) {
			p := unknown[l.Dir]
			if p == nil || l.Files.Next < p.from { // the view hides the segments of that point
				continue
			}
			delete(unknown, l.Dir)
			if l.Start > 0 {
				starts[p.Name] = l.Start
			}
		}
	}
	return starts
}

// Partition returns the partition that the view shows in a directory, or nil.
func (v *View) Partition(dir string) *ViewPartition {
	if dir = v.absolute(dir); filepath.Dir(dir) != v.Root {
		return nil
	}
	return v.byName[filepath.Base(dir)]
}

// Configs returns the configs of the topic, or nil if they are unknown.
func (p *ViewPartition) Configs() map[string]string {
	if !p.InPoint {
		return nil
	}
	configs := maps.Clone(p.log.Topic.Configs)
	delete(configs, "remote.storage.enable") // the copy includes the remote records
	return configs
}

// CheckSizes returns an error if a segment that the view's point needs is missing or truncated.
func (p *ViewPartition) CheckSizes() (err error) {
	for i := 0; p.InPoint && err == nil && i < len(p.log.Files.Segments); i++ {
		_, err = p.log.segment(p.log.Files.Segments[i])
	}
	return err
}

// IsIndexed reports whether the partition has all files that a clean shutdown would leave.
func (p *ViewPartition) IsIndexed() (bool, error) {
	files, err := p.files()
	return files != nil, err
}
