package broker_test

import (
	"strings"
	"sync"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// Test libraries wait for a first startup, and on most disks its syncs take longer than all its other work.
func TestSyncsOfAFirstStart(t *testing.T) {
	var mu sync.Mutex
	var synced []string
	counted := faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		if op == faultfs.Sync || op == faultfs.SyncDir {
			synced = append(synced, name)
		}
		return nil
	}))
	b, err := brokertest.TryStart(t, broker.Options{FS: counted, Properties: map[string]string{"log.dirs": "/data",
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": "",
		"replica.high.watermark.checkpoint.interval.ms": "3600000", "log.initial.task.delay.ms": "3600000"}})
	if err != nil {
		t.Fatal(err)
	}
	defer brokertest.Stop(t, b)
	mu.Lock()
	defer mu.Unlock()
	if limit := 19; len(synced) > limit {
		t.Errorf("%d syncs, want at most %d:\n%s", len(synced), limit, strings.Join(synced, "\n"))
	}
}
