package recovery_test

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

const dir = "/data/t-0"

// crashed returns the options for a log of four segments whose last batch is incomplete, and whose indexes are lost.
func crashed(t *testing.T) (commitlog.Options, *vfs.Mem) {
	var o commitlog.Options
	l := logtest.Open(t, func(options *commitlog.Options) {
		options.Config.IndexIntervalBytes = 1
		o = *options
	})
	l.AddSegments(3)
	l.Append(l.NowMs)
	l.Disk.SyncAll()
	disk := l.Disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0)
	disk.SetClock(l.Now)
	for name := range contents(disk) {
		if strings.HasSuffix(name, "index") {
			must.Succeed(t, disk.Remove(dir+"/"+name))
		}
	}
	last := must.Value(disk.OpenFile(dir+"/00000000000000000009.log", os.O_RDWR, 0))
	must.Succeed(t, last.Truncate(70))
	must.Succeed(t, last.Close())
	o.FS = disk
	return o, disk
}

func contents(disk vfs.FS) map[string]string {
	files := map[string]string{}
	for _, e := range must.Value(disk.ReadDir(dir)) {
		files[e.Name()] = string(must.Value(vfs.ReadFile(disk, dir+"/"+e.Name())))
	}
	return files
}

// The first change to the directory must follow the last read of a batch that the survey needs.
func TestNothingChangesBeforeEverySegmentWasRead(t *testing.T) {
	o, disk := crashed(t)
	before := contents(disk)
	read := map[string]bool{}
	o.FS = faultfs.Wrap(disk, faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.ReadAt && strings.HasSuffix(name, ".log") && !read[name] {
			read[name] = true
			if !maps.Equal(contents(disk), before) {
				t.Errorf("the directory has changed before %s was read", name)
			}
		}
		return nil
	}))
	log := must.Value(commitlog.Open(o))
	defer log.Close()
	if len(read) != 4 || log.EndOffset() != 9 {
		t.Errorf("read %v, and the log ends at %d", slices.Sorted(maps.Keys(read)), log.EndOffset())
	}
}

func TestIndexesThatAreStoredEarlyAreTheSame(t *testing.T) {
	recovered := func() map[string]string {
		o, disk := crashed(t)
		must.Succeed(t, must.Value(commitlog.Open(o)).Close())
		return contents(disk)
	}
	want := recovered()
	recovery.HoldNoIndexes(t)
	if got := recovered(); !maps.Equal(got, want) || len(got["00000000000000000003.index"]) != 16 {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
