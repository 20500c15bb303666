package lifecycle

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/config"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// rejectingController is a controller that lacks the broker's user in its ACLs.
type rejectingController struct{ Observer }

func (rejectingController) Submit(context.Context, controller.Command, auth.Principal) (any, error) {
	return nil, kerr.ClusterAuthorizationFailed
}

func (rejectingController) QuorumLost() bool { return false }

func TestFailingRegistrationSaysWhy(t *testing.T) {
	live, tasks := liveSettings(t, "127.0.0.1:9093", config.FullMember), scheduler.New(1)
	defer tasks.Stop()
	c := live.Broker()
	dirs, err := ownership.Open(ownership.Options{MetadataDir: c.MetadataLogDir, NodeID: c.NodeID,
		Log: slog.New(slog.DiscardHandler), Storage: logdir.Options{FS: vfs.OS(), Dirs: c.LogDirs,
			Settings: settings.Directories(c), Clock: time.Now, Rand: func() uint64 { return 1 }, NewID: ids.New,
			Scheduler: tasks}})
	if err != nil {
		t.Fatal(err)
	}
	defer dirs.Close(checkpoint.UnknownBrokerEpoch)
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		m := New(Options{Settings: live, Dirs: dirs, LocalController: rejectingController{},
			Controllers: func() []string { return nil },
			Log:         slog.New(slog.NewTextHandler(&log, nil))})
		m.SetObserver(rejectingController{}, nil)
		ctx, cancel := context.WithTimeout(t.Context(), retryReminder*3/2)
		defer cancel()
		err := m.register(ctx, nil)
		if err == nil || strings.Count(log.String(), "CLUSTER_AUTHORIZATION_FAILED") != 2 ||
			!strings.Contains(m.NotReadyReason(), "see this node's log") {
			t.Errorf("got %v and %q, with the log:\n%s", err, m.NotReadyReason(), &log)
		}
	})
}
