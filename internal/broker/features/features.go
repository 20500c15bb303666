// Package features says which of Kafka's feature levels (KIP-584) a node implements, and which it shows to clients.
package features

import (
	"maps"
	"slices"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
)

// implemented holds the features and levels that this broker has. Higher levels are not advertised, so that
// clients do not choose a protocol that the broker cannot answer.
var implemented = map[string]metadata.FeatureRange{
	metadata.MetadataVersionFeature: {Name: metadata.MetadataVersionFeature, Min: 7, Max: 30},
	transactionVersionFeature:       {Name: transactionVersionFeature, Min: 0, Max: 2},
	"group.version":                 {Name: "group.version", Min: 0, Max: 1},
	"kraft.version":                 {Name: "kraft.version", Min: 0, Max: 1},
	"share.version":                 {Name: "share.version", Min: 0, Max: 1},
	"streams.version":               {Name: "streams.version", Min: 0, Max: 1},
}

// transactionVersionFeature selects the protocol that ends transactions (KIP-890).
const transactionVersionFeature = "transaction.version"

// TransactionVersion returns the finalized level of transaction.version, capped to the highest implemented level.
func TransactionVersion(image *metadata.Image) int16 {
	return min(image.FeatureLevel(transactionVersionFeature), implemented[transactionVersionFeature].Max)
}

// OfSingleNode returns the features for ApiVersions: the implemented ranges, and the finalized levels capped to them.
func OfSingleNode(source quorum.Source) protocol.Features {
	image := source.Image()
	f := protocol.Features{FinalizedEpoch: image.Offset()}
	followed := controller.FollowedFeatures(image)
	for _, name := range slices.Sorted(maps.Keys(implemented)) {
		r := implemented[name]
		if name == metadata.MetadataVersionFeature {
			i := slices.IndexFunc(followed, func(f metadata.FeatureRange) bool { return f.Name == name })
			r.Max = followed[i].Max
		}
		f.Supported = append(f.Supported, protocol.SupportedFeature{Name: r.Name, Min: r.Min, Max: r.Max})
	}
	for name, level := range image.Features() {
		built, ok := implemented[name]
		if name != metadata.MetadataVersionFeature {
			level = min(level, built.Max)
		}
		if ok && level > 0 {
			f.Finalized = append(f.Finalized, protocol.FinalizedFeature{Name: name, Min: level, Max: level})
		}
	}
	if source.VoterDirectory() != kafka.ZeroUUID { // only a dynamic quorum has one
		f.Finalized = append(f.Finalized, protocol.FinalizedFeature{Name: "kraft.version", Min: 1, Max: 1})
	}
	return f
}

// OldestMemberLevel is the lowest metadata.version of a cluster that a broker joins, the first of Kafka 3.7 in
// which the controller knows the log directories.
const OldestMemberLevel = 17

// OfMember are the levels that a member registers with. While it is registered, the controller refuses to
// finalize any other.
var OfMember = []metadata.FeatureRange{
	{Name: "eligible.leader.replicas.version", Max: 1},
	implemented["group.version"],
	implemented["kraft.version"],
	{Name: metadata.MetadataVersionFeature, Min: OldestMemberLevel, Max: metadata.MaxFollowedMetadataVersion},
	{Name: "share.version", Max: 2},
	implemented["streams.version"],
	implemented[transactionVersionFeature],
}

// OfCluster returns the features for ApiVersions on a node that supports some ranges, in a cluster with an image.
func OfCluster(supported []metadata.FeatureRange, image *metadata.Image, kraftVersion int16) protocol.Features {
	f := protocol.Features{FinalizedEpoch: image.Offset()}
	for _, r := range supported {
		f.Supported = append(f.Supported, protocol.SupportedFeature{Name: r.Name, Min: r.Min, Max: r.Max})
		level := image.FeatureLevel(r.Name)
		if r.Name == "kraft.version" {
			level = kraftVersion
		}
		if level > 0 {
			f.Finalized = append(f.Finalized, protocol.FinalizedFeature{Name: r.Name, Min: level, Max: level})
		}
	}
	return f
}
