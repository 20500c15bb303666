package storage

import (
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/controller"
	"tidemark/internal/metadata"
)

// releases names the levels of metadata.version, from metadata.MinMetadataVersion on.
var releases = strings.Fields(`3.3-IV3 3.4-IV0 3.5-IV0 3.5-IV1 3.5-IV2 3.6-IV0 3.6-IV1 3.6-IV2 3.7-IV0 3.7-IV1 3.7-IV2
	3.7-IV3 3.7-IV4 3.8-IV0 3.9-IV0 4.0-IV0 4.0-IV1 4.0-IV2 4.0-IV3 4.1-IV0 4.1-IV1 4.2-IV0 4.2-IV1 4.3-IV0`)

// enabledSince has the first release in which a new cluster starts with each feature turned on.
var enabledSince = map[string]string{
	"group.version":                    "4.0-IV0",
	"transaction.version":              "4.0-IV2",
	"eligible.leader.replicas.version": "4.1-IV0",
	"share.version":                    "4.2-IV0",
	"streams.version":                  "4.2-IV1",
}

// findRelease resolves "4.0-IV1", "4.0" or "4.0.1". The short forms mean the last level of that Kafka version.
func findRelease(version string) (string, error) {
	parts := strings.Split(version, ".")
	short := strings.Join(parts[:min(2, len(parts))], ".")
	for _, release := range slices.Backward(releases) {
		if release == short || strings.HasPrefix(release, short+"-") {
			return release, nil
		}
	}
	return "", terse(fmt.Sprintf("Unknown metadata.version '%s'. Supported metadata.version are: %s", version,
		strings.Join(releases, ", ")))
}

func levelOf(release string) int16 {
	return metadata.MinMetadataVersion + int16(slices.Index(releases, release))
}

// bootstrapRecords returns the first records of a cluster of that release, and Kafka's description of them.
func bootstrapRecords(release string) (records []metadata.Record, description string) {
	var texts []string
	for _, r := range controller.BootstrapFeatures() {
		feature, ok := r.Body.(*metadata.FeatureLevelRecord)
		if !ok || levelOf(release) < levelOf(enabledSince[feature.Name]) {
			continue
		}
		if feature.Name == metadata.MetadataVersionFeature {
			feature.FeatureLevel = levelOf(release)
		}
		records = append(records, r)
		texts = append(texts, fmt.Sprintf("ApiMessageAndVersion(FeatureLevelRecord(name='%s', featureLevel=%d) at version 0)",
			feature.Name, feature.FeatureLevel))
	}
	return records, fmt.Sprintf("BootstrapMetadata(records=[%s], metadataVersionLevel=%d, source=format command)",
		strings.Join(texts, ", "), levelOf(release))
}
