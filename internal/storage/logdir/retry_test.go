package logdir

import (
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// The periodic work alone must bring a late disk online, whatever the settings are.
func TestLateDiskComesOnline(t *testing.T) {
	mem, tp := vfs.NewMem(), kafka.TopicPartition{Topic: "late"}
	fillPartition(t, mem, tp, 3, "/one", "/two")
	var mounted atomic.Bool
	fsys := faultfs.Wrap(mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if strings.HasPrefix(name, "/one") && !mounted.Load() {
			return &fs.PathError{Op: string(op), Path: name, Err: syscall.EIO}
		}
		return nil
	}))
	scheduler := &byHand{}
	o := testOptions(fsys, scheduler, "/one", "/two")
	o.Settings = Settings{}
	s := openSet(t, o)
	if _, err := s.Log(tp); err == nil {
		t.Fatal("the partition is served without its disk")
	}
	mounted.Store(true)
	for _, task := range scheduler.every {
		task()
	}
	if log, err := s.Log(tp); err != nil || log.EndOffset() != 3 {
		t.Errorf("the partition is not back with its 3 records: %v", err)
	}
	if err := s.Close(-1); err != nil {
		t.Error(err)
	}
}
