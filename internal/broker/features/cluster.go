package features

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/metadata"
)

// ErrTooOld means that no node of Tidemark can be a part of a cluster at its level.
var ErrTooOld = errors.New("the cluster is too old")

// upgradeAdvice names the last level of Kafka 3.7, which every later Kafka knows too.
const upgradeAdvice = "a node of a cluster needs the metadata.version of Kafka 3.7 or later\n" +
	"keep this node as it was, upgrade the nodes that run an older Kafka to 3.9, and then run: " +
	"kafka-features.sh --bootstrap-server HOST:PORT upgrade --feature metadata.version=19"

// CheckClusterLevel refuses a metadata.version below [OldestMemberLevel].
func CheckClusterLevel(level int16) error {
	if level >= OldestMemberLevel {
		return nil
	}
	return fmt.Errorf("%w: it has metadata.version=%d, and %s", ErrTooOld, level, upgradeAdvice)
}

// CheckController asks a controller for its versions. The error is [ErrTooOld] if they show such a cluster. Whoever
// fails to answer proves nothing, so there is no other error.
func CheckController(ctx context.Context, controller kmsg.Requestor, address string) error {
	request := kmsg.ApiVersionsRequest{ClientSoftwareName: "tidemark", ClientSoftwareVersion: "0"}
	answer, err := request.RequestWith(ctx, controller)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	serves := func(key kmsg.Key) bool {
		return slices.ContainsFunc(answer.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == key.Int16()
		})
	}
	if serves(kmsg.BrokerRegistration) && !serves(kmsg.ControllerRegistration) {
		return fmt.Errorf("%w: the controller at %s runs Kafka 3.6 or older, and %s", ErrTooOld, address, upgradeAdvice)
	}
	for _, f := range answer.FinalizedFeatures {
		// Before a controller has loaded the metadata, it names its lowest level without an epoch.
		if f.Name == metadata.MetadataVersionFeature && answer.FinalizedFeaturesEpoch >= 0 {
			return CheckClusterLevel(f.MaxVersionLevel)
		}
	}
	return nil
}
