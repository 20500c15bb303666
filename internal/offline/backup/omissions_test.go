package backup

import (
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

func segmentBases(fsys vfs.FS, dir string) (bases []int64) {
	for _, e := range must(fsys.ReadDir(dir)) {
		if base, kind, _ := layout.ParseFile(e.Name()); kind == layout.Log {
			bases = append(bases, base)
		}
	}
	return bases
}

// Point 1 is the last complete one, and point 3 the last with topic b. Topic a gains and loses one segment per hour.
func TestIncompletePointsExpireAroundTheLastCompleteOne(t *testing.T) {
	d, _ := inMemory()
	add := func(hour int64, others ...source) outcome {
		return must(run{hour, 1, append([]source{{"a", 'a', 20 * (hour - 1), 20 * hour}}, others...)}.on(d))
	}
	wantSegments := func(fsys vfs.FS, dir string, want ...int64) {
		t.Helper()
		if got := segmentBases(fsys, d.path(dir)); !slices.Equal(got, want) {
			t.Errorf("%s has the segments %v, want %v", dir, got, want)
		}
	}
	add(1, source{"b", 'b', 0, 2}, source{"c", 'c', 0, 20})
	add(2, source{"b", 'b', 0, 4}, source{"c", 'c', 0, 40}, source{})
	add(3, source{"b", 'b', 0, 6}, source{})
	for hour := range int64(5) {
		add(4+hour, source{name: "b"})
	}
	wantPoints(t, d, []int{1, 3, 7, 8})
	wantSegments(d.FS, "copies/1/a-0", 0, 40, 120, 140)
	wantSegments(d.FS, "copies/1/c-0", 0)
	wantSegments(must(d.View(0)), "a-0", 120, 140)

	if o := add(9, source{"b", 'b', 0, 8}); o.appended != 11*batchBytes || o.damage != "" {
		t.Errorf("the copies were not continued: %+v", o)
	}
	wantPoints(t, d, []int{1, 3, 8, 9})
	add(10, source{"b", 'b', 0, 8})
	wantPoints(t, d, []int{9, 10})
	wantSegments(d.FS, "copies/1/a-0", 160, 180)
}

func TestBackupWithoutACompletePointExpires(t *testing.T) {
	d, _ := inMemory()
	for hour := range int64(4) {
		must(run{1 + hour, 1, []source{{"a", 'a', 0, 2}, {name: "b"}, {}}}.on(d))
	}
	wantPoints(t, d, []int{3, 4})
}
