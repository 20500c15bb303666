package differential

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// testFeatures changes no level, because other tests share the brokers.
func (w *wireTest) testFeatures(t *testing.T) {
	type updates = []kmsg.UpdateFeaturesRequestFeatureUpdate
	for name, list := range byKey(map[string]updates{
		"none":      nil,
		"the same":  {{Feature: "group.version", MaxVersionLevel: 1, UpgradeType: 1}},
		"downgrade": {{Feature: "group.version", AllowDowngrade: true, UpgradeType: 2}},
		"bad type":  {{Feature: "group.version", MaxVersionLevel: 1, UpgradeType: 9}},
		"no name":   {{MaxVersionLevel: 1, UpgradeType: 1}},
		"twice": {{Feature: "group.version", MaxVersionLevel: 7, UpgradeType: 1},
			{Feature: "group.version", MaxVersionLevel: 1, UpgradeType: 1}},
	}) {
		for v := range int16(3) {
			w.same(t, name, func(*side) kmsg.Request {
				return &kmsg.UpdateFeaturesRequest{Version: v, TimeoutMillis: 60_000, FeatureUpdates: list, ValidateOnly: true}
			})
		}
	}
	for _, id := range []int32{-1, 7} {
		w.same(t, "unregister", func(*side) kmsg.Request { return &kmsg.UnregisterBrokerRequest{BrokerID: id} })
	}
}
