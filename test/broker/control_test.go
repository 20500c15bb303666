package broker_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func TestControllerPortNeedsConsent(t *testing.T) {
	t.Parallel()
	taken := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	props := brokertest.CombinedNode(taken.Addr().String())
	delete(props, config.OpenControllerKey)
	if b := brokertest.Start(t, t.TempDir(), props); len(b.Addresses()) != 1 {
		t.Errorf("a single node listens on %v", b.Addresses())
	}
}

func TestRejectedControllers(t *testing.T) {
	t.Parallel()
	taken := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	for want, change := range map[string]map[string]string{
		"serves no clients":              {"process.roles": "controller"},
		"create.topic.policy.class.name": {"create.topic.policy.class.name": "a.Policy"},
		"open the controller's listener": brokertest.CombinedNode(taken.Addr().String()),
	} {
		props := brokertest.CombinedNode("127.0.0.1:0")
		maps.Copy(props, change)
		props["log.dirs"] = t.TempDir()
		if _, err := brokertest.TryStart(t, broker.Options{Properties: props}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if _, err := os.Stat(filepath.Join(props["log.dirs"], "meta.properties")); err == nil {
			t.Errorf("%s: the directory was formatted", want)
		}
	}
}

// A directory that outlived the deletion of its topic is a stray. The directory of a topic that is newer than the
// metadata is not.
func TestOldMetadataMakesNoStrays(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		dir, saved, props := t.TempDir(), t.TempDir(), brokertest.CombinedNode("127.0.0.1:0")
		props["log.dirs"] = dir
		copyFolder := func(to, from string) {
			if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
				t.Fatal(err)
			}
		}
		run := func(work func(*kadm.Client)) {
			b := brokertest.Start(t, dir, props)
			work(kadm.NewClient(brokertest.Client(t, b, kgo.SeedBrokers(b.Addresses()[0]))))
			brokertest.Stop(t, b)
		}
		strays := func() []string { return must.Value(filepath.Glob(dir + "/*-stray")) }
		run(func(admin *kadm.Client) { must.Value(admin.CreateTopic(t.Context(), 1, 1, nil, "deleted")) })
		copyFolder(saved+"/old", dir+"/__cluster_metadata-0")
		copyFolder(saved+"/deleted-0", dir+"/deleted-0")
		run(func(admin *kadm.Client) {
			must.Value(admin.DeleteTopic(t.Context(), "deleted"))
			must.Value(admin.CreateTopic(t.Context(), 1, 1, nil, "newer"))
		})
		copyFolder(saved+"/new", dir+"/__cluster_metadata-0")
		copyFolder(dir+"/deleted-0", saved+"/deleted-0")

		copyFolder(dir+"/__cluster_metadata-0", saved+"/old")
		_, err := brokertest.TryStart(t, broker.Options{Properties: props})
		if text := fmt.Sprint(err); !strings.Contains(text, "newer-0") || !strings.Contains(text, "backup") ||
			strays() != nil {
			t.Fatalf("a start on old metadata: %v; strays: %q", err, strays())
		}
		copyFolder(dir+"/__cluster_metadata-0", saved+"/new")
		run(func(*kadm.Client) {})
		if got := strays(); len(got) != 1 || !strings.HasPrefix(got[0], dir+"/deleted-0.") {
			t.Errorf("the strays are %q", got)
		}
		copyFolder(dir+"/__cluster_metadata-0", saved+"/old")
		brokertest.Stop(t, must.Value(brokertest.TryStart(t, broker.Options{Properties: props, AcceptStrays: true})))
		if len(strays()) != 2 {
			t.Errorf("the accepted strays are %q", strays())
		}
	})
}

// The other broker has no replica yet.
func TestControllerOfActiveBrokersIsNoSingleNode(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		dir, props := t.TempDir(), brokertest.CombinedNode("127.0.0.1:0")
		first := brokertest.Start(t, dir, props)
		second := brokertest.Start(t, t.TempDir(), map[string]string{"process.roles": "broker", "node.id": "2",
			"controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": first.Addresses()[1],
			"controlled.shutdown.enable": "false"})
		brokertest.Stop(t, first)
		brokertest.Stop(t, second)
		props["log.dirs"], props[config.OpenControllerKey] = dir, "false"
		if _, err := brokertest.TryStart(t, broker.Options{Properties: props}); !strings.Contains(fmt.Sprint(err),
			"broker 2") {
			t.Errorf("a start as a single node: %v", err)
		}
	})
}

func TestGrownNodeWarnsOfItsStoredMinISR(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		for _, grown := range []bool{false, true} {
			props := brokertest.CombinedNode("127.0.0.1:0")
			props["log.dirs"], props["min.insync.replicas"] = t.TempDir(), "2"
			if grown {
				brokertest.Stop(t, brokertest.Start(t, props["log.dirs"], nil))
			}
			var logged strings.Builder
			brokertest.Stop(t, must.Value(brokertest.TryStart(t, broker.Options{Properties: props,
				Logger: slog.New(slog.NewTextHandler(&logged, nil))})))
			if strings.Contains(logged.String(), "--add-config min.insync.replicas=2") != grown {
				t.Errorf("grown: %v; the log:\n%s", grown, &logged)
			}
		}
	})
}
