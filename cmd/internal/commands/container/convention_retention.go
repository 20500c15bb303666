package container

import (
	"fmt"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/storage/commitlog"
)

// rejectShorterRetention fails if mergedConvention would delete data that the image for which the variables were
// written keeps. A volume that already has that convention keeps its settings.
func (in input) rejectShorterRetention(merged *startConfig, suggested convention) error {
	if in.findVolume().convention == mergedConvention {
		return nil
	}
	images := []convention{suggested}
	if suggested == unknownConvention {
		images = []convention{apacheConvention, bitnamiConvention}
	}
	in.edited = nil // as in chooseConvention
	for _, c := range images {
		own, err := readSettings(in, c)
		if err == nil && retentionOf(merged).isShorterThan(retentionOf(own)) {
			return fmt.Errorf("the images disagree about %s, and a wrong guess could delete records: remove what your "+
				"previous image ignored, and set the others with both prefixes, %s and %s",
				strings.Join(differences(merged, own, deletionKeys), ", "), plainPrefix, bitnamiPrefix)
		}
	}
	return nil
}

// retention holds the settings that delete data. A negative limit means none.
type retention struct {
	limits [3]int64 // the age and the size of a log, and the age of committed offsets
	policy commitlog.CleanupPolicy
}

// retentionOf returns nil if a value is invalid, which the validation of all settings reports.
func retentionOf(s *startConfig) *retention {
	properties := map[string]string{"node.id": "1", listenersKey: "PLAINTEXT://localhost:9092"}
	for key, value := range s.properties {
		if matches(deletionKeys, key) {
			properties[key] = value
		}
	}
	config.FillStandalone(properties)
	node, err := config.NewNode(properties)
	if err != nil {
		return nil
	}
	topic, err := node.Topic(nil)
	if err != nil {
		return nil
	}
	return &retention{[3]int64{topic.RetentionMs, topic.RetentionBytes, int64(node.Broker().Groups.OffsetsRetention)},
		topic.CleanupPolicy}
}

func (r *retention) isShorterThan(other *retention) bool {
	if r == nil || other == nil {
		return false
	}
	for i, limit := range r.limits {
		if limit >= 0 && (other.limits[i] < 0 || limit < other.limits[i]) {
			return true
		}
	}
	return r.policy.Delete() && !other.policy.Delete() || r.policy.Compact() && !other.policy.Compact()
}
