package listeners

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"tidemark/internal/base/network"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/secretfile"
)

// testNode is a Set with its log and its metrics.
type testNode struct {
	*Set
	t       *testing.T
	log     bytes.Buffer
	expires map[string]func() time.Time
	open    int
}

func (*testNode) CountLogins(string) (accepted, rejected func()) { return func() {}, func() {} }
func (n *testNode) WatchCertificate(listener string, expires func() time.Time) {
	n.expires[listener] = expires
}
func (*testNode) WatchRenewals(func() map[string]string) {}
func (n *testNode) SetOpenListeners(open int)            { n.open = open }

// open opens the listeners of a single node. Its scheduler is stopped, so the test alone renews the stores.
func open(t *testing.T, props map[string]string) *testNode {
	t.Helper()
	props["node.id"] = "1"
	config.FillDefaults(props)
	node, err := config.NewNode(props)
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{t: t, expires: map[string]func() time.Time{}}
	log := slog.New(slog.NewTextHandler(&n.log, nil))
	tasks := scheduler.New(1)
	tasks.Stop()
	n.Set = New(Options{Static: node, Config: func() *config.Node { return node }, Users: metadata.NewImage,
		Network: network.System,
		Secret:  func() []byte { return nil }, Scheduler: tasks, Log: log,
		Audit: auth.NewAudit(log, tasks.After), Metrics: n, WarnIfExposed: func(path string) {
			if secretfile.IsWorldReadable(path) {
				log.Warn(secretfile.Warning)
			}
		}})
	t.Cleanup(func() {
		if err := n.All().Close(); err != nil {
			t.Error(err)
		}
	})
	if err := errors.Join(n.LoadSecurity(), n.CheckStored(), n.OpenClients(t.Context())); err != nil {
		t.Fatal(err)
	}
	return n
}

// logged checks how often the log holds a text.
func (n *testNode) logged(text string, want int) {
	n.t.Helper()
	if all := n.log.String(); strings.Count(all, text) != want {
		n.t.Errorf("want %q %d times in:\n%s", text, want, all)
	}
}
