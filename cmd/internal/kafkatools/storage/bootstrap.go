package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/config/provider"
	"tidemark/internal/kafka/metadata"
)

// bootstrapMetadata is the metadata that a new cluster begins with.
type bootstrapMetadata struct {
	release release
	levels  map[string]int16 // from --feature
	users   []scramUser
	records []metadata.Record
}

// parseBootstrap parses --release-version and --feature. The build method validates them later, so that errors are
// reported in Kafka's order.
func parseBootstrap(values argparse.Values) (b bootstrapMetadata, err error) {
	if version, given := values.Text("--release-version"); given {
		if b.release, err = findRelease(version, stableRelease); err != nil {
			return b, err
		}
	}
	b.levels = map[string]int16{}
	for _, text := range values.All("--feature") {
		name, level, err := parseLevel(text)
		if err != nil {
			return b, err
		}
		b.levels[name] = level
	}
	return b, nil
}

// build fills in the release and the records.
func (b *bootstrapMetadata) build(dynamicQuorum bool, credentials []string, providers *provider.Set) error {
	if err := cmp.Or(b.chooseRelease(), b.checkNames(), b.checkKRaftVersion(dynamicQuorum)); err != nil {
		return err
	}
	if err := b.addFeatures(); err != nil {
		return err
	}
	if len(credentials) > 0 && !metadata.SupportsScram(int16(b.release)) {
		return terseError("SCRAM is only supported in metadata.version 3.5-IV2 or later.")
	}
	for _, text := range credentials {
		user, err := parseScram(text, providers)
		if err != nil {
			return err
		}
		b.users = append(b.users, *user)
		b.records = append(b.records, metadata.Record{Body: user.Record()})
	}
	return nil
}

// chooseRelease sets b.release from --release-version, from --feature metadata.version, or to the default. On entry,
// b.release is 0 unless --release-version was given.
func (b *bootstrapMetadata) chooseRelease() error {
	level, given := b.levels[metadataVersion]
	switch r := release(level); {
	case !given:
		b.release = cmp.Or(b.release, defaultRelease)
	case b.release != 0:
		return terseError("Use --release-version instead of --feature metadata.version=X to avoid ambiguity.")
	case !r.known():
		return cli.BadArgument("No MetadataVersion with feature level %d. Valid feature levels are from %d to %d.",
			level, firstRelease, unstableRelease)
	case r > stableRelease:
		return tersef("metadata.version %s is not yet stable.", r)
	default:
		b.release = r
	}
	return nil
}

func sortedFeatureNames() (names []string) {
	for _, f := range metadata.Features {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	return names
}

func (b *bootstrapMetadata) checkNames() error {
	for _, name := range slices.Sorted(maps.Keys(b.levels)) {
		if _, known := metadata.FeatureNamed(name); !known && name != metadataVersion {
			return tersef("Unsupported feature: %s. Supported features are: %s", name,
				strings.Join(sortedFeatureNames(), ", "))
		}
	}
	return nil
}

func (b *bootstrapMetadata) checkKRaftVersion(dynamicQuorum bool) error {
	const dynamic = "controller.quorum.voters is empty and one of the flags --standalone, --initial-controllers, or " +
		"--no-initial-controllers is used. For dynamic controllers support, try"
	switch level, given := b.levels[kraftVersion]; {
	case given && level == 0 && dynamicQuorum:
		return tersef("Cannot set kraft.version to 0 if %s removing the --feature flag for kraft.version.", dynamic)
	case level != 0 && !dynamicQuorum:
		return tersef("Cannot set kraft.version to %d unless %s using one of --standalone, --initial-controllers, or "+
			"--no-initial-controllers and removing controller.quorum.voters.", level, dynamic)
	}
	return nil
}

// addFeatures adds a record for metadata.version and for each enabled feature. A feature that --feature does not set
// gets the default level of the release.
func (b *bootstrapMetadata) addFeatures() error {
	add := func(name string, level int16) {
		b.records = append(b.records, metadata.Record{Body: &metadata.FeatureLevelRecord{Name: name, FeatureLevel: level}})
	}
	add(metadataVersion, int16(b.release))
	for _, name := range sortedFeatureNames() {
		f, _ := metadata.FeatureNamed(name)
		level, given := b.levels[name]
		if !given {
			level = f.LevelAt(int16(b.release))
		}
		if err := checkLevel(f, level); err != nil {
			return err
		}
		if level > 0 && b.release < release(f.Needs) {
			return cli.BadArgument("%s could not be set to %d because it depends on metadata.version level %d", name, level,
				f.Needs)
		}
		if level > 0 && name != kraftVersion { // the quorum keeps its version in a control record
			add(name, level)
		}
	}
	return nil
}

// String returns Kafka's description without the salts and keys, which would allow offline password guessing.
func (b *bootstrapMetadata) String() string {
	texts := make([]string, len(b.records))
	for i, r := range b.records {
		switch body := r.Body.(type) {
		case *metadata.FeatureLevelRecord:
			texts[i] = fmt.Sprintf("FeatureLevelRecord(name='%s', featureLevel=%d)", body.Name, body.FeatureLevel)
		case *metadata.UserScramCredentialRecord:
			texts[i] = fmt.Sprintf("UserScramCredentialRecord(name='%s', mechanism=%d, salt=[hidden], "+
				"storedKey=[hidden], serverKey=[hidden], iterations=%d)", body.Name, body.Mechanism, body.Iterations)
		}
		texts[i] = "ApiMessageAndVersion(" + texts[i] + " at version 0)"
	}
	return fmt.Sprintf("BootstrapMetadata(records=[%s], metadataVersionLevel=%d, source=format command)",
		strings.Join(texts, ", "), b.release)
}
