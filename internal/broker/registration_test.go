package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker/features"
	"tidemark/test/harness/brokertest"
)

func TestChangedFeaturesApplyAtOnce(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), nil)
	node := brokertest.Client(t, b).SeedBrokers()[0]
	request := kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: "group.version", UpgradeType: 2}, {Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: 2},
		{Feature: "kraft.version", MaxVersionLevel: 1, UpgradeType: 1}}}
	if r, err := request.RequestWith(t.Context(), node); err != nil || r.ErrorCode != 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	r, err := (&kmsg.ConsumerGroupHeartbeatRequest{Group: "g"}).RequestWith(t.Context(), node)
	if err != nil || r.ErrorCode != kerr.UnsupportedVersion.Code {
		t.Errorf("heartbeat: %+v, %v", r, err)
	}
	if features.TransactionVersion(b.Quorum().Image()) != 1 ||
		b.Quorum().VoterDirectory() != b.Dirs().Directories()[0].ID {
		t.Errorf("features: %+v", features.OfSingleNode(b.Quorum()).Finalized)
	}
}

func TestUnregisteredBrokerReturnsAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, dir, nil)
	c := brokertest.Client(t, b, kgo.AllowAutoTopicCreation())
	brokertest.ProduceValues(t, c, "a", 0, 3)
	request, node := kmsg.UnregisterBrokerRequest{BrokerID: b.Config().NodeID}, c.SeedBrokers()[0]
	if r, err := request.RequestWith(t.Context(), node); err != nil || r.ErrorCode != 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	if r, err := new(kmsg.MetadataRequest).RequestWith(t.Context(), node); err != nil || len(r.Brokers) != 0 {
		t.Errorf("metadata: %+v, %v", r, err)
	}
	brokertest.Stop(t, b)
	if got := brokertest.ConsumeValues(t, brokertest.Start(t, dir, nil), "a", 3); len(got) != 3 {
		t.Errorf("read %v", got)
	}
}
