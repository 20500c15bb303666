package commitlog

import (
	"io/fs"
	"os"
	"path/filepath"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Reader returns a Reader over the remote and local segments, for use by one caller, which must not close it. Without
// remote segments, it returns the log's own Reader. It does not access object storage, and fails if offsets are
// missing.
//
// The result delegates reads and lookups to t. Its other methods see the segments as of this call, and its FS opens
// remote segment files by their usual names. A .log file has its full length even if only part of it belongs to the
// log.
func (t TieredLog) Reader() (*Reader, error) {
	log := t.log
	v := log.view.Load()
	p, err := t.remoteRange(v)
	if err != nil {
		return nil, err
	}
	if p.empty() {
		return log, nil
	}
	if err := p.checkContiguous(); err != nil {
		return nil, err
	}
	both := *v
	both.start = new(v.start.At(p.start))
	both.segments = make([]*segment.Segment, 0, len(p.segments)+len(v.segments))
	files := tieredFS{FS: log.o.FS, dir: log.Dir(), segments: make(map[int64]*segment.RemoteSegment, len(p.segments))}
	for i := range p.segments {
		s := p.open(i)
		both.segments = append(both.segments, s.Segment)
		files.segments[s.BaseOffset()] = s
	}
	both.segments = append(both.segments, v.segments...)

	r := &Reader{o: log.o, name: log.name, env: log.env, afterRead: log.afterRead, epochs: log.epochs}
	r.o.FS = files
	r.tiers = t
	r.settings.Store(log.settings.Load())
	r.view.Store(&both)
	r.health.Store(&health{closed: true}) // prevents Close from releasing the log's segments
	return r, nil
}

// tieredFS adds the files of remote segments to a partition directory, but not to its listing.
type tieredFS struct {
	vfs.FS
	dir      string
	segments map[int64]*segment.RemoteSegment // by base offset
}

// owner returns the remote segment that a file belongs to, or nil.
func (t tieredFS) owner(name string) (s *segment.RemoteSegment, suffix string) {
	base, suffix, ok := layout.ParseFile(filepath.Base(name))
	if !ok || filepath.Dir(name) != t.dir || suffix != layout.Log && !logfiles.IsIndex(suffix) {
		return nil, ""
	}
	return t.segments[base], suffix
}

func (t tieredFS) Open(name string) (vfs.File, error) { return t.OpenFile(name, os.O_RDONLY, 0) }

func (t tieredFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if s, suffix := t.owner(name); s != nil {
		return s.OpenFile(suffix)
	}
	return t.FS.OpenFile(name, flag, perm)
}

func (t tieredFS) Stat(name string) (fs.FileInfo, error) {
	s, suffix := t.owner(name)
	if s == nil {
		return t.FS.Stat(name)
	}
	f, err := s.OpenFile(suffix)
	if err != nil {
		return nil, err
	}
	return f.Stat()
}
