package backup

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
)

// removeUnneeded removes the copies and segments that only points before the oldest one needed. It also completes an
// expiry that was interrupted.
func (w *Writer) removeUnneeded(at *locator, oldest *Point) (err error) {
	needed, known := w.firstSegments(at, oldest)
	parents := map[string]bool{} // of the remaining copies
	for _, c := range at.stored {
		switch first, used := needed[c.dir]; {
		case err != nil:
			return err
		case used && first.Base > 0:
			err = at.removeSegmentsBefore(c.dir, first)
		case !used && known && c.since <= oldest.Number && (c.dir != at.copyDir(0, c.name) || at.hasLog(c.dir)):
			err = at.FS.RemoveAll(c.dir)
			continue
		}
		parents[filepath.Dir(c.dir)] = true
	}
	for _, dir := range []string{copiesDir, retiredDir} {
		numbers, unlisted := at.numbers(dir, strconv.Itoa)
		err = cmp.Or(err, unlisted)
		for _, n := range numbers {
			if parent := filepath.Join(at.Path, dir, strconv.Itoa(n)); err == nil && !parents[parent] {
				err = at.FS.RemoveAll(parent)
			}
		}
	}
	return err
}

// firstSegments returns the first segment that a remaining point needs, by the directory of its copy. It may omit the
// copies that began after the oldest point. known is false if an unreadable manifest may need others.
func (w *Writer) firstSegments(at *locator, oldest *Point) (first map[string]Segment, known bool) {
	first = map[string]Segment{}
	add := func(p *Point) {
		for _, l := range at.logs(p) {
			if s, found := first[l.Dir]; !found || l.Files.Segments[0].Base < s.Base {
				first[l.Dir] = l.Files.Segments[0]
			}
		}
	}
	add(oldest)
	for _, n := range w.id.Points {
		if n <= oldest.Number || n > cmp.Or(w.last.ContiguousFrom, n) {
			continue
		}
		p, err := w.dir.Read(n)
		if err != nil {
			return first, false
		}
		add(p)
	}
	return first, true
}

func (d Dir) removeSegmentsBefore(dir string, first Segment) error {
	names, err := d.list(dir)
	if !slices.Contains(names, first.name()) {
		return err // if that segment was empty, one with a lower base offset may have replaced it
	}
	for _, name := range names {
		if base, ok := segmentOf(name); ok && base < first.Base && err == nil {
			err = d.FS.Remove(filepath.Join(dir, name))
		}
	}
	return err
}
