package lifecycle

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/config"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/logdir"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// A broker whose image no longer changes must not keep serving while it waits for a response that cannot come.
func TestHeartbeatsEndWithTheObserver(t *testing.T) {
	const cluster = "4L6g3nShT-eMCtK--X86sw"
	live := liveSettings(t, fmt.Sprint("127.0.0.1:", proc.FreePorts(t, 1)[0]), config.FullMember)
	c, silent, tasks := live.Broker(), slog.New(slog.DiscardHandler), scheduler.New(1)
	defer tasks.Stop()
	dirs, err := ownership.Open(ownership.Options{MetadataDir: c.MetadataLogDir, NodeID: c.NodeID, Log: silent,
		Storage: logdir.Options{FS: vfs.OS(), Dirs: c.LogDirs, Settings: settings.Directories(c), Clock: time.Now,
			Rand: func() uint64 { return 1 }, NewID: ids.New, Scheduler: tasks}})
	if err != nil {
		t.Fatal(err)
	}
	defer dirs.Close(checkpoint.UnknownBrokerEpoch)
	controllers := Controllers{Settings: live, Dialer: &peer.Dialer{Clock: time.Now}, Fail: func(error) {}, Log: silent}
	files := metalog.Options{FS: vfs.OS(), LogDir: c.MetadataLogDir, Clock: time.Now, Logger: silent,
		Background: tasks.Background, After: tasks.After}
	observer, err := controllers.StartObserver(cluster,
		quorum.Options{Options: files, NodeID: c.NodeID, Random: rand.Reader})
	if err != nil {
		t.Fatal(err)
	}
	if err := observer.Close(); err != nil {
		t.Fatal(err)
	}
	m := New(Options{Settings: live, Dirs: dirs, Log: silent})
	m.SetObserver(observer, nil)
	m.loops.Go(m.sendHeartbeats)
	defer m.ControlledShutdown(t.Context())
	select {
	case <-m.heartbeatsDone:
	case <-time.After(shutdownTimeout):
		t.Error("the heartbeats continue")
	}
}
