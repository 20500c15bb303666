package quorum

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestStopShortensALongReplay(t *testing.T) {
	for _, c := range []struct {
		name           string
		long, diskFull bool
		wantSnapshot   bool
	}{
		{name: "short log"},
		{name: "long log", long: true, wantSnapshot: true},
		{name: "no room for the snapshot", long: true, diskFull: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			fsys := faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, name string) error {
				if c.diskFull && op == faultfs.WriteAt && strings.HasSuffix(name, ".checkpoint.part") {
					return syscall.ENOSPC
				}
				return nil
			}))
			q := mustOpen(t, testOptions(fsys, newClock()))
			start(t, q, -1)
			create(t, q, "small", 1)
			for i := 0; c.long && i < 8; i++ {
				create(t, q, fmt.Sprint("large-", i), 2000)
			}
			want := q.Image()
			mustClose(t, q)

			q = mustOpen(t, testOptions(fsys, newClock()))
			defer mustClose(t, q)
			list := q.log.Snapshots()
			if got := len(list) == 1 && list[0].EndOffset == want.Offset()+1; got != c.wantSnapshot {
				t.Errorf("the snapshots are %v after a stop at offset %d", list, want.Offset())
			}
			if d := diffContent(q.Image(), want); d != "" && !strings.Contains(d, "IncarnationID") {
				t.Error(d)
			}
		})
	}
}

func TestCorruptSnapshotExpires(t *testing.T) {
	for name, corrupt := range map[string]func(*vfs.Mem, string) error{
		"flipped bit": func(mem *vfs.Mem, file string) error { return mem.FlipBit(file, 70, 0) },
		"bad sector":  func(mem *vfs.Mem, file string) error { return mem.FailReads(file, 70, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			mem, c := vfs.NewMem(), newClock()
			o := testOptions(mem, c)
			o.SnapshotInterval, o.MaxRetention = time.Hour, 90*time.Minute
			q := mustOpen(t, o)
			defer mustClose(t, q)
			start(t, q, -1)
			snapshotAfterAnHour := func(topic string) string {
				c.now = c.now.Add(time.Hour)
				create(t, q, topic, 1)
				id, _, err := q.MaybeSnapshot()
				must.Succeed(t, err)
				return filepath.Join(o.LogDir, layout.MetadataDir, id.FileName())
			}
			oldest := snapshotAfterAnHour("first")
			must.Succeed(t, corrupt(mem, oldest))
			must.Succeed(t, mem.Chtimes(oldest, c.now))
			for i, kept := range []bool{true, false} {
				snapshotAfterAnHour(fmt.Sprint("later-", i))
				if _, err := mem.Stat(oldest); (err == nil) != kept {
					t.Errorf("after %d hours: %v, want the snapshot kept: %t", i+1, err, kept)
				}
			}
		})
	}
}
