package member

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"tidemark/internal/broker/settings"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

func liveSettings(t *testing.T, controller, membership string) *settings.Live {
	t.Helper()
	node, err := config.NewNode(map[string]string{"process.roles": "broker", "node.id": "2", "log.dirs": t.TempDir(),
		"controller.quorum.bootstrap.servers": controller, "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://127.0.0.1:0", config.MembershipKey: membership})
	if err != nil {
		t.Fatal(err)
	}
	return settings.New(node, slog.New(slog.DiscardHandler))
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
		live := liveSettings(t, "c:1", c.membership)
		m := &Member{o: Options{Settings: live, Controllers: func() []string { return ControllerAddresses(live.Broker()) }}}
		d, err := replayAll(metadata.NewImage(), append(level("metadata.version", 30), c.records...))
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(m.checkChange(d, d.Image()), m.checkMembership(d.Image()), m.checkInterBrokerListener(d.Image()))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.membership, err, c.want)
		}
	}
}
