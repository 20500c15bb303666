package broker_test

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// A controller of Kafka 3.7 gets back no dynamic quorum, and a broker no bootstrap file of a later Kafka.
func TestNodesLeaveWhatKafka37CanRead(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		own, members := t.TempDir(), t.TempDir()
		for _, root := range []string{own, members} {
			must.Succeed(t, vfs.OS().MkdirAll(root+"/logs/d", 0o755))
		}
		must.Succeed(t, metalog.WriteBootstrapRecords(vfs.OS(), own+"/logs/d", time.Now(), []metadata.Record{
			{Body: &metadata.FeatureLevelRecord{Name: metadata.MetadataVersionFeature, FeatureLevel: 19}}}))
		must.Succeed(t, metalog.WriteBootstrap(vfs.OS(), members+"/logs/d", time.Now()))
		controller := brokertest.Start(t, "", brokertest.PropertiesOf(brokertest.ControllerAlone, own, ""))
		brokertest.Stop(t, brokertest.Start(t, "", brokertest.PropertiesOf(brokertest.Joining, members,
			controller.Addresses()[0])))
		brokertest.Stop(t, controller)

		if state := string(must.Value(vfs.ReadFile(vfs.OS(),
			own+"/logs/d/__cluster_metadata-0/quorum-state"))); !strings.Contains(
			state, `"data_version":0`) {
			t.Errorf("quorum-state is %s", state)
		}
		for _, dir := range []string{own + "/logs/e", members + "/logs/d"} {
			image := must.Value(metalog.ReadFile(vfs.OS(), filepath.Join(dir, metalog.BootstrapFile)))
			if got := maps.Collect(image.Features()); !maps.Equal(got, map[string]int16{metadata.MetadataVersionFeature: 19}) {
				t.Errorf("the bootstrap file in %s has %v", dir, got)
			}
		}
	})
}
