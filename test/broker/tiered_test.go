package broker_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark"
	"tidemark/internal/broker"
	"tidemark/internal/broker/settings"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/brokertest"
)

// setTopicConfig puts the config of a topic at the end of the metadata log.
func setTopicConfig(t *testing.T, dir, topic, key, value string) {
	t.Helper()
	data, err := metadata.Record{Body: &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: topic,
		Name: key, Value: &value}}.AppendTo(nil)
	if err != nil {
		t.Fatal(err)
	}
	brokertest.AppendMetadata(t, dir, data)
}

func TestTieredTopicsAreRejectedUntouched(t *testing.T) {
	t.Parallel()
	for _, c := range []refusedCase{
		{"one topic", []string{"d"}, func(t *testing.T, dirs []string) ([]string, map[string]string) {
			setTopicConfig(t, dirs[0], "a", settings.TieredKey, "true")
			return dirs, nil
		}, "these topics have tiered storage (remote.storage.enable=true): a. The node cannot reach"},
		{"beside a config that is not usable", []string{"d"}, func(t *testing.T, dirs []string) ([]string,
			map[string]string) {
			setTopicConfig(t, dirs[0], "a", "retention.ms", "a week")
			setTopicConfig(t, dirs[0], "a", settings.TieredKey, " TRUE")
			return dirs, map[string]string{"remote.log.storage.system.enable": "true"}
		}, "tiered storage"},
	} {
		t.Run(c.name, c.check)
	}
}

// A topic whose tiered storage was turned off is served, because Kafka has deleted its remote data.
func TestFormerTieredTopicIsServed(t *testing.T) {
	t.Parallel()
	dirs := brokertest.UsedDirs(t, "d")
	setTopicConfig(t, dirs[0], "a", settings.TieredKey, "true")
	setTopicConfig(t, dirs[0], "a", settings.TieredKey, "false")
	brokertest.Start(t, dirs[0], nil)
}

// The rejection warns about missing leader epochs, because Kafka would delete remote data at its next startup.
func TestTruncatedEpochsOfTieredTopicsAreNamed(t *testing.T) {
	t.Parallel()
	dir := brokertest.UsedDirs(t, "d")[0]
	setTopicConfig(t, dir, "a", settings.TieredKey, "true")
	for folder, epochs := range map[string]string{"a-0": "0\n1\n0 62\n", "a-1": "0\n1\n0 0\n"} {
		for _, kind := range []string{"log", "index", "timeindex"} {
			path := filepath.Join(dir, folder, "00000000000000000000."+kind)
			if err := os.Rename(path, strings.Replace(path, "00000.", "00062.", 1)); err != nil {
				t.Fatal(err)
			}
		}
		brokertest.WriteFile(t, filepath.Join(dir, folder, "leader-epoch-checkpoint"), epochs)
	}
	_, err := brokertest.TryStart(t, broker.Options{Properties: map[string]string{"log.dirs": dir,
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err == nil || !strings.Contains(err.Error(), "has truncated the leader epochs of "+
		filepath.Join(dir, "a-0", "leader-epoch-checkpoint")+", so") {
		t.Errorf("got %v, want a warning of a-0 alone", err)
	}
}

// The embedded store rejects every directory of a node, and with it those that have tiered topics.
func TestStoreRejectsTieredDirectory(t *testing.T) {
	t.Parallel()
	dir := brokertest.UsedDirs(t, "d")[0]
	setTopicConfig(t, dir, "a", settings.TieredKey, "true")
	before := brokertest.TreeHash(t, dir)
	if _, err := tidemark.Open(dir, tidemark.Options{}); !errors.Is(err, tidemark.ErrOfNode) {
		t.Errorf("got %v, want ErrOfNode", err)
	}
	if brokertest.TreeHash(t, dir) != before {
		t.Error("the directory was changed")
	}
}

func TestReadOnlyNamesTieredTopics(t *testing.T) {
	t.Parallel()
	dir := brokertest.UsedDirs(t, "d")[0]
	setTopicConfig(t, dir, "a", settings.TieredKey, "true")
	_, log := brokertest.StartLogged(t, broker.Options{ReadOnly: []string{dir}})
	if !strings.Contains(log, "topics have tiered storage") {
		t.Errorf("the log does not name tiered topics:\n%s", log)
	}
}
