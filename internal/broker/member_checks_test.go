package broker

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"tidemark/internal/broker/settings"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

func memberProperties(t *testing.T, controller string) map[string]string {
	return map[string]string{"process.roles": "broker", "node.id": "2", "log.dirs": t.TempDir(),
		"controller.quorum.bootstrap.servers": controller, "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
}

func TestMemberRefusesAClusterByName(t *testing.T) {
	type records = []metadata.Body
	level := func(name string, n int16) records {
		return records{&metadata.FeatureLevelRecord{Name: name, FeatureLevel: n}}
	}
	tiered := func(node int32) records {
		on := "true"
		return append(ownOffsetsTopic(node), &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic,
			ResourceName: "__consumer_offsets", Name: settings.TieredKey, Value: &on})
	}
	for _, c := range []struct {
		membership string
		records    records
		want       string
	}{
		{"full", level("share.version", 2), "--bootstrap-controller c:1 downgrade --feature share.version=1"},
		{"full", append(level("share.version", 1), level("streams.version", 1)...), "<nil>"},
		{"full", level("metadata.version", 31), "downgrade --feature metadata.version=30"},
		{"full", level("metadata.version", 28), "upgrade --feature metadata.version=30"},
		{"full", level("metadata.version", 29), "<nil>"},
		{"standby", level("metadata.version", 29), "needs cordoned"},
		{"chosen", ownOffsetsTopic(2), "__consumer_offsets-0; move them"},
		{"chosen", ownOffsetsTopic(1), "<nil>"},
		{"full", tiered(2), "tiered storage"},
		{"full", tiered(1), "<nil>"},
		{"full", records{&metadata.RegisterBrokerRecord{BrokerID: 1}}, "broker 1 has no listener named PLAINTEXT"},
	} {
		props := memberProperties(t, "c:1")
		props[config.MembershipKey] = c.membership
		b := &Broker{member: newMember()}
		node, err := config.NewNode(props)
		d, replayErr := replayAll(metadata.NewImage(), append(level("metadata.version", 30), c.records...))
		if err := errors.Join(err, replayErr); err != nil {
			t.Fatal(err)
		}
		b.node.Store(node)
		err = errors.Join(b.checkChange(d, d.Image()), b.checkMembership(d.Image()), b.checkInterBrokerListener(d.Image()))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.membership, err, c.want)
		}
	}
}

func TestMemberDoesNotStartWithoutAController(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	props := memberProperties(t, silent.Addr().String())
	props["initial.broker.registration.timeout.ms"] = "30"
	for _, cluster := range []string{"", "4L6g3nShT-eMCtK--X86sw", ""} {
		_, err := Start(t.Context(), Options{Properties: props, ClusterID: cluster})
		if want := "controllers at " + silent.Addr().String(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestMembershipNeedsTheBrokerRole(t *testing.T) {
	props := memberProperties(t, "")
	delete(props, "process.roles")
	props[config.MembershipKey] = config.Standby
	_, err := Start(t.Context(), Options{Properties: props})
	if !strings.Contains(fmt.Sprint(err), "process.roles=broker") {
		t.Errorf("got %v, want advice on process.roles", err)
	}
}
