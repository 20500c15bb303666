package broker

import (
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

	"tidemark/internal/config"
)

func bothRoles(controllerAddress string) map[string]string {
	return map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://" + controllerAddress,
		"controller.quorum.bootstrap.servers": controllerAddress, config.OpenControllerKey: "true",
		"tidemark.admin.listener": "", "broker.heartbeat.interval.ms": "50", "broker.session.timeout.ms": "600000"}
}

func TestControllerPortNeedsConsent(t *testing.T) {
	t.Parallel()
	taken := must(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	props := bothRoles(taken.Addr().String())
	delete(props, config.OpenControllerKey)
	if b := startBroker(t, t.TempDir(), props); len(b.Addresses()) != 1 {
		t.Errorf("a single node listens on %v", b.Addresses())
	}
}

func TestRefusedControllers(t *testing.T) {
	t.Parallel()
	taken := must(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	for want, change := range map[string]map[string]string{
		"lists 2 controllers":            {"controller.quorum.voters": "1@127.0.0.1:0,2@other.invalid:1"},
		"not a listener of this node":    {"controller.quorum.bootstrap.servers": "other.invalid:0"},
		"serves no clients":              {"process.roles": "controller"},
		"create.topic.policy.class.name": {"create.topic.policy.class.name": "a.Policy"},
		"open the controller's listener": bothRoles(taken.Addr().String()),
	} {
		props := bothRoles("127.0.0.1:0")
		maps.Copy(props, change)
		props["log.dirs"] = t.TempDir()
		if _, err := Start(t.Context(), Options{Properties: props}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if _, err := os.Stat(filepath.Join(props["log.dirs"], "meta.properties")); err == nil {
			t.Errorf("%s: the directory was formatted", want)
		}
	}
}

func TestBrokerJoinsNodeWithBothRoles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	stopBroker(t, startBroker(t, dir, nil))
	first := startBroker(t, dir, bothRoles("127.0.0.1:0"))
	second := startBroker(t, t.TempDir(), map[string]string{"process.roles": "broker", "node.id": "2",
		"controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": first.Addresses()[1]})
	c := client(t, second, kgo.UnknownTopicRetries(-1))
	must(kadm.NewClient(c).CreateTopic(t.Context(), 1, 2, nil, "a"))
	if err := second.member.observer.Await(t.Context(), first.newest().Image().Offset()); err != nil {
		t.Fatal(err)
	}
	must(c.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).First())
	stopBroker(t, second)
	stopBroker(t, first)

	alone := map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
	_, err := Start(t.Context(), Options{Properties: alone})
	if !strings.Contains(fmt.Sprint(err), config.OpenControllerKey) {
		t.Fatalf("a start as a single node: %v", err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "a-0")); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the first start gives the voter's directory a new id
		b := startBroker(t, dir, bothRoles("127.0.0.1:0"))
		if p := b.quorum.Image().Topic("a").Partition(0); p.Leader == 1 {
			t.Errorf("a lost log leads: %+v", p)
		}
		stopBroker(t, b)
	}
}

// The other broker has no replica yet.
func TestControllerOfActiveBrokersIsNoSingleNode(t *testing.T) {
	t.Parallel()
	dir, props := t.TempDir(), bothRoles("127.0.0.1:0")
	first := startBroker(t, dir, props)
	second := startBroker(t, t.TempDir(), map[string]string{"process.roles": "broker", "node.id": "2",
		"controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": first.Addresses()[1],
		"controlled.shutdown.enable": "false"})
	stopBroker(t, first)
	stopBroker(t, second)
	props["log.dirs"], props[config.OpenControllerKey] = dir, "false"
	if _, err := Start(t.Context(), Options{Properties: props}); !strings.Contains(fmt.Sprint(err), "broker 2") {
		t.Errorf("a start as a single node: %v", err)
	}
}

func TestGrownNodeWarnsOfItsStoredMinISR(t *testing.T) {
	t.Parallel()
	for _, grown := range []bool{false, true} {
		props := bothRoles("127.0.0.1:0")
		props["log.dirs"], props["min.insync.replicas"] = t.TempDir(), "2"
		if grown {
			stopBroker(t, startBroker(t, props["log.dirs"], nil))
		}
		var logged strings.Builder
		stopBroker(t, must(Start(t.Context(), Options{Properties: props,
			Logger: slog.New(slog.NewTextHandler(&logged, nil))})))
		if strings.Contains(logged.String(), "--add-config min.insync.replicas=2") != grown {
			t.Errorf("grown: %v; the log:\n%s", grown, &logged)
		}
	}
}
