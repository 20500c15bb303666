package indexstats

import (
	"errors"
	"io/fs"
	"path/filepath"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/vfs"
)

// Residency describes how much of a partition's files is in the page cache.
type Residency struct {
	Type      string          `json:"type"` // "residency"
	Topic     string          `json:"topic"`
	Partition int32           `json:"partition"`
	Dir       string          `json:"dir"`
	Files     []FileResidency `json:"files"` // empty if the caller passed a callback
	Kinds     []KindResidency `json:"kinds"`
}

// FileResidency describes how much of one file is in the page cache. It ignores preallocated space.
type FileResidency struct {
	File     string `json:"file"`
	Kind     string `json:"kind"` // "index", "timeindex", "txnindex" or "log"
	Bytes    int64  `json:"bytes"`
	Pages    int64  `json:"pages"`
	Resident int64  `json:"residentPages"` // -1 if unknown
	Why      string `json:"unknownBecause,omitempty"`
	// Strip divides the file into up to 64 equal parts and holds the percentage of resident pages for each.
	Strip []int8 `json:"strip,omitempty"`
}

// KindResidency sums up the files of one kind. Pages and Resident exclude files with unknown residency.
type KindResidency struct {
	Kind     string `json:"kind"`
	Files    int64  `json:"files"`
	Bytes    int64  `json:"bytes"`
	Pages    int64  `json:"pages"`
	Resident int64  `json:"residentPages"`
	Unknown  int64  `json:"unknownFiles"`
}

// Percent returns the share of resident pages, or -1 if it is unknown.
func (k KindResidency) Percent() float64 {
	if k.Pages == 0 {
		return -1
	}
	return 100 * float64(k.Resident) / float64(k.Pages)
}

const stripParts = 64

var residencyKinds = []string{"index", "timeindex", "txnindex", "log"}

// CacheResidency asks the kernel which pages of a partition's files are cached. If visit is not nil, it is called for
// every file, and Residency.Files stays empty. Errors come from the disk or the callback.
func CacheResidency(fsys vfs.FS, t target.Target, visit func(FileResidency) error) (*Residency, error) {
	f, err := rawlog.ListDir(fsys, t.Dir)
	if err != nil {
		return nil, err
	}
	r := &Residency{Type: "residency", Topic: t.Topic, Partition: t.Partition, Dir: t.Dir, Files: []FileResidency{}}
	if visit == nil {
		visit = func(file FileResidency) error { r.Files = append(r.Files, file); return nil }
	}
	bases := f.Bases()
	for _, kind := range residencyKinds {
		sum := KindResidency{Kind: kind}
		for _, base := range bases {
			if !f.Files[base].Has("."+kind) || !t.Selects(base) {
				continue
			}
			active := len(f.Logs) == 0 || base >= f.Logs[len(f.Logs)-1]
			file, err := fileResidency(fsys, path(t.Dir, base, "."+kind), active)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return nil, err
			}
			sum.add(file)
			if err := visit(file); err != nil {
				return nil, err
			}
		}
		r.Kinds = append(r.Kinds, sum)
	}
	return r, nil
}

// Indexes returns the sum of the offset and time indexes.
func (r *Residency) Indexes() (sum KindResidency) {
	for _, k := range r.Kinds {
		if entrySizes["."+k.Kind] > 0 {
			sum.Merge(k)
		}
	}
	return sum
}

// Merge adds the files of o.
func (k *KindResidency) Merge(o KindResidency) {
	k.Files += o.Files
	k.Bytes += o.Bytes
	k.Pages += o.Pages
	k.Resident += o.Resident
	k.Unknown += o.Unknown
}

func (k *KindResidency) add(file FileResidency) {
	k.Files++
	k.Bytes += file.Bytes
	if file.Resident < 0 {
		k.Unknown++
		return
	}
	k.Pages += file.Pages
	k.Resident += file.Resident
}

func fileResidency(fsys vfs.FS, name string, active bool) (FileResidency, error) {
	out := FileResidency{File: name, Kind: filepath.Ext(name)[1:], Resident: -1}
	f, err := fsys.Open(name)
	if err != nil {
		return out, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return out, err
	}
	if out.Bytes, err = usedBytes(f, name, info, active); err != nil {
		return out, err
	}
	out.Pages = (out.Bytes + pageSize - 1) / pageSize
	fd, ok := f.Fd()
	switch {
	case out.Bytes == 0:
		out.Resident = 0
		return out, nil
	case !ok:
		out.Why = "the file has no descriptor"
		return out, nil
	}
	if out.Why = whyResidencyUnknown(name, info); out.Why != "" {
		return out, nil
	}
	count := stripCounter{pages: out.Pages}
	if err := resident(fd, out.Bytes, count.add); err != nil {
		out.Why = err.Error()
		return out, nil
	}
	out.Resident, out.Strip = count.total, count.strip()
	return out, nil
}

// stripCounter counts resident pages by part of the file.
type stripCounter struct {
	pages, seen, total int64
	parts              [stripParts]int64
}

// add takes one byte per page, as mincore returns them: the lowest bit is set if the page is resident.
func (c *stripCounter) add(pages []byte) {
	for _, p := range pages {
		if p&1 != 0 {
			c.total++
			c.parts[c.seen*stripParts/max(c.pages, stripParts)]++
		}
		c.seen++
	}
}

func (c *stripCounter) strip() []int8 {
	n := min(c.pages, stripParts)
	out := make([]int8, n)
	for i := range out {
		size := max(c.pages, stripParts)
		from := (int64(i)*size + stripParts - 1) / stripParts
		to := (int64(i+1)*size + stripParts - 1) / stripParts
		out[i] = int8(100 * c.parts[i] / max(to-from, 1))
	}
	return out
}
