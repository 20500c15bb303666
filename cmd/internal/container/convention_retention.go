package container

import (
	"math"
	"strings"

	"tidemark/internal/config"
)

// A new volume in a cluster may replace one that had another convention, which the other nodes then still have. It
// cannot tell, so it prefers to keep records for too long.

const (
	// durabilityKeys are the configs that [durability] is derived from.
	durabilityKeys = deletionKeys + " min.insync.replicas"
	// identityKeys are the configs with which a node finds its data and its cluster.
	identityKeys = "node.id broker.id process.roles controller.* *listener* *log.dir*"
)

// durability holds the defaults that decide whether a broker keeps records.
type durability struct {
	retention [5]int64 // a higher value keeps more
	minISR    int64
}

func durabilityOf(node *config.Node) durability {
	topic, _ := node.Topic(nil) // only an override can be invalid
	deletes := topic.CleanupPolicy.Delete()
	limit := func(applies bool, value int64) int64 {
		if !applies || value < 0 {
			return math.MaxInt64
		}
		return value
	}
	return durability{minISR: int64(topic.MinInsyncReplicas), retention: [...]int64{
		limit(deletes, topic.RetentionMs), limit(deletes, topic.RetentionBytes), limit(topic.CleanupPolicy.Compact(), 0),
		topic.DeleteRetentionMs, node.Broker().Groups.OffsetsRetention.Milliseconds()}}
}

// deletesBefore reports whether a broker in a cluster would delete anything that it keeps with the other settings.
func (s *startConfig) deletesBefore(other *startConfig) bool {
	for i, own := range s.durability.retention {
		if own < other.durability.retention[i] {
			return s.sharesPartitions()
		}
	}
	return false
}

func (s *startConfig) sharesPartitions() bool {
	return s.inCluster() && !config.ControllerOnly(s.properties)
}

// safelyExtendsRetention reports whether s keeps more than other, without changing how the node joins its cluster.
func (s *startConfig) safelyExtendsRetention(other *startConfig) bool {
	return other.deletesBefore(s) && !s.deletesBefore(other) && len(differences(s, other, identityKeys)) == 0
}

// warnAboutPeers names the settings with which a new volume may lose records that the other nodes keep.
func (in input) warnAboutPeers(s *startConfig, suggested convention) {
	in.edited = nil // as in chooseConvention
	if !s.sharesPartitions() || in.findVolume() != (volume{}) {
		return
	}
	possible := []convention{mergedConvention, suggested}
	if suggested == unknownConvention {
		possible = []convention{apacheConvention, bitnamiConvention}
	}
	for _, c := range possible {
		peer, err := translateAs(in, c)
		if err == nil && c != s.convention && (s.deletesBefore(peer) || s.durability.minISR < peer.durability.minISR) {
			names := strings.Join(differences(s, peer, durabilityKeys), ", ")
			s.warnings = append(s.warnings, "this new volume may have a shorter retention or a lower min.insync.replicas "+
				"than the other nodes, because the images disagree about "+names+": remove what the cluster ignores, "+
				"and set the others with both prefixes, "+plainPrefix+" and "+bitnamiPrefix)
			return
		}
	}
}
