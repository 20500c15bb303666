// Package features defines the feature levels (KIP-584) that a node advertises to its controller and to clients.
package features

import (
	"slices"

	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
)

// Tidemark rejects the early-access consumer protocol of Kafka 3.7 to 3.9, and the early-access share groups of Kafka
// 4.0. It preserves the stored state of such groups, and classic consumers can continue from the offsets of the
// consumer groups.

// TransactionVersion returns the finalized level of transaction.version, which selects the protocol that ends
// transactions (KIP-890).
func TransactionVersion(image *metadata.Image) int16 {
	return image.FeatureLevel(metadata.TransactionVersionFeature)
}

// OfSingleNode returns the features for ApiVersions on a node that is its own cluster.
func OfSingleNode(source quorum.Source) protocol.Features {
	var kraftVersion int16
	if source.VoterDirectory() != kafka.ZeroUUID { // only voters of a dynamic quorum have a directory id
		kraftVersion = 1
	}
	return OfCluster(metadata.SupportedFeatures(), source.Image(), kraftVersion)
}

// MinClusterLevel is the lowest metadata.version of a cluster that a broker can join. It is the Kafka 3.7 level from
// which the controller tracks log directories.
const MinClusterLevel = 17

// OfBroker holds the feature ranges that a broker in a cluster registers with. While the broker is registered, the
// controller does not finalize levels outside them.
var OfBroker = from(MinClusterLevel)

// from returns the supported feature ranges, with the minimum metadata.version set to level.
func from(level int16) []metadata.FeatureRange {
	list := metadata.SupportedFeatures()
	i := slices.IndexFunc(list, func(r metadata.FeatureRange) bool { return r.Name == metadata.MetadataVersionFeature })
	list[i].Min = level
	return list
}

// OfCluster returns the features for ApiVersions, given the node's supported ranges and the cluster's image.
func OfCluster(supported []metadata.FeatureRange, image *metadata.Image, kraftVersion int16) protocol.Features {
	f := protocol.Features{FinalizedEpoch: image.Offset()}
	for _, r := range supported {
		f.Supported = append(f.Supported, protocol.SupportedFeature{Name: r.Name, Min: r.Min, Max: r.Max})
		level := image.FeatureLevel(r.Name)
		if r.Name == metadata.KRaftVersionFeature {
			level = kraftVersion
		}
		if level > 0 {
			f.Finalized = append(f.Finalized, protocol.FinalizedFeature{Name: r.Name, Min: level, Max: level})
		}
	}
	return f
}
