package broker_test

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/storage/logdir"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// The disk fills up without notice, as it does between two checks of its free space.
func TestDeletedTopicsGoBeforeAWriteFails(t *testing.T) {
	t.Parallel()
	brokertest.InBothRoles(t, testDeletedTopicsGoBeforeAWriteFails)
}

func testDeletedTopicsGoBeforeAWriteFails(t *testing.T) {
	var full atomic.Bool
	dir, log := t.TempDir(), new(brokertest.SharedLog)
	o := broker.Options{Properties: map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0",
		brokertest.AdminKey:               "",
		"tidemark.deleted.topics.keep.ms": "21600000", "log.segment.delete.delay.ms": "0"}}
	o.FS = faultfs.Wrap(vfs.OS(), faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.Remove && strings.HasSuffix(name, "-delete") {
			full.Store(false)
		}
		if op == faultfs.WriteAt && full.Load() && !brokertest.UsesReserve(t, name) {
			return &fs.PathError{Op: "write", Path: name, Err: syscall.ENOSPC}
		}
		return nil
	}))
	kept := func(topic string) []string { return must.Value(filepath.Glob(dir + "/" + topic + "-0.*-delete")) }
	b := must.Value(brokertest.TryStart(t, o))
	admin := kadm.NewClient(brokertest.Client(t, b))
	must.Value(admin.CreateTopics(t.Context(), 1, 1, nil, "older", "newer", "live"))
	for _, topic := range []string{"older", "newer"} {
		must.Value(admin.DeleteTopic(t.Context(), topic))
		eventually.True(t, "a deleted folder", func() bool { return len(kept(topic)) == 1 })
	}
	brokertest.Stop(t, b)
	changed := func(topic string) int64 {
		return logdir.RenamedAt(kept(topic)[0], must.Value(os.Stat(kept(topic)[0]))).UnixNano()
	}
	eventually.True(t, "a tick of the file system's clock", func() bool {
		must.Succeed(t, os.Chmod(kept("newer")[0], 0o755))
		return changed("newer") > changed("older")
	})

	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	b = must.Value(brokertest.TryStart(t, o))
	defer brokertest.Stop(t, b)
	brokertest.ProduceValues(t, brokertest.Client(t, b), "live", 0, 1)
	full.Store(true)
	producer := brokertest.Client(t, b, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.RequestRetries(0))
	must.Succeed(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "live"}).FirstErr())
	if len(kept("older")) != 0 || len(kept("newer")) != 1 || strings.Count(log.String(), "partition early") != 1 {
		t.Errorf("want only the older folder removed, got %q and:\n%s", kept("*"), log)
	}
}
