package broker_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/broker"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/golden"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func featureLevel(t *testing.T, name string, level int16) []byte {
	t.Helper()
	value, err := metadata.Record{Body: &metadata.FeatureLevelRecord{Name: name, FeatureLevel: level}}.AppendTo(nil)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// refusedCase is a log directory that the broker must reject.
type refusedCase struct {
	name  string
	dirs  []string // written by Tidemark, with the topic "a"; if nil, setUp creates it
	setUp func(t *testing.T, dirs []string) (start []string, more map[string]string)
	want  string
}

// check starts a broker on the directory: it is rejected with the reason, and not one byte changes. The command that
// the rejection names serves it.
func (c refusedCase) check(t *testing.T) {
	var dirs []string
	if c.dirs != nil {
		dirs = brokertest.UsedDirs(t, c.dirs...)
	}
	start, more := c.setUp(t, dirs)
	if dirs == nil {
		dirs = start
	}
	before := brokertest.TreeHash(t, dirs...)
	props := map[string]string{"log.dirs": strings.Join(start, ","), "listeners": "PLAINTEXT://127.0.0.1:0",
		"tidemark.admin.listener": ""}
	for key, value := range more {
		props[key] = value
	}
	b, err := brokertest.TryStart(t, broker.Options{Properties: props})
	if err == nil {
		brokertest.Stop(t, b)
		t.Fatal("the broker started")
	}
	if !strings.Contains(err.Error(), c.want) {
		t.Errorf("got %q, want a reason with %q", err, c.want)
	}
	runNamedCommand(t, err)
	if after := brokertest.TreeHash(t, dirs...); after != before {
		t.Error("the refused directory was changed")
	}
}

// Metadata that a newer Kafka may have written is rejected.
func TestUnknownMetadataIsRejectedUntouched(t *testing.T) {
	t.Parallel()
	level := func(name string, level int16) func(t *testing.T) []byte {
		return func(t *testing.T) []byte { return featureLevel(t, name, level) }
	}
	value := func(b ...byte) func(t *testing.T) []byte { return func(*testing.T) []byte { return b } }
	for _, c := range []struct {
		name   string
		record func(t *testing.T) []byte
		want   string
	}{
		{"record", value(1, 99, 0, 0), "record type 99"},
		{"version of a record", value(1, byte(metadata.KindTopic), 9, 0), "TOPIC_RECORD, version 9"},
		{"metadata.version", level("metadata.version", metadata.NewestLevel+1),
			"metadata.version 34 is outside"},
		{"feature level", level("transaction.version", 7), "transaction.version has level 7"},
		{"feature", level("mirror.version", 1), "mirror.version (level 1) is not known"},
	} {
		t.Run(c.name, refusedCase{"", []string{"d"}, func(t *testing.T, dirs []string) ([]string, map[string]string) {
			brokertest.AppendMetadata(t, dirs[0], c.record(t))
			return dirs, nil
		}, c.want}.check)
	}
}

// A log directory that does not belong to this node alone is rejected.
func TestWhatIsNotOursAloneIsRejectedUntouched(t *testing.T) {
	t.Parallel()
	for _, c := range []refusedCase{
		{"strays at the adoption", nil, func(t *testing.T, _ []string) ([]string, map[string]string) {
			return []string{brokertest.KafkaDir(t, true)}, nil
		}, "ghost-3"},
		{"a broker without the controller role", []string{"d"}, func(_ *testing.T, dirs []string) ([]string,
			map[string]string) {
			return dirs, map[string]string{"process.roles": "broker", "controller.quorum.voters": "9@127.0.0.1:0",
				"controller.listener.names": "CONTROLLER"}
		}, "without the controller role"},
		{"partitions without metadata", []string{"d"}, func(t *testing.T, dirs []string) ([]string, map[string]string) {
			if err := os.RemoveAll(filepath.Join(dirs[0], "__cluster_metadata-0")); err != nil {
				t.Fatal(err)
			}
			return dirs, nil
		}, "new, empty cluster"},
		{"another node.id", []string{"d"}, func(_ *testing.T, dirs []string) ([]string, map[string]string) {
			return dirs, map[string]string{"node.id": "7"}
		}, "does not match node.id 1"},
		{"several voters", []string{"d"}, func(t *testing.T, dirs []string) ([]string, map[string]string) {
			brokertest.WriteFile(t, filepath.Join(dirs[0], "__cluster_metadata-0", "quorum-state"),
				`{"clusterId":"","leaderId":2,`+
					`"leaderEpoch":9,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1},{"voterId":2},`+
					`{"voterId":3}],"data_version":0}`)
			return dirs, nil
		}, "voters [1 2 3]"},
		{"directories of two clusters", []string{"d", "e"}, func(t *testing.T, dirs []string) ([]string, map[string]string) {
			path := filepath.Join(dirs[1], "meta.properties")
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			line := strings.Index(string(text), "cluster.id=")
			brokertest.WriteFile(t, path, string(text[:line])+"cluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n")
			return dirs, nil
		}, "AAAAAAAAAAAAAAAAAAAAAQ"},
		{"ZooKeeper mode", nil, func(t *testing.T, _ []string) ([]string, map[string]string) {
			return []string{golden.OlderKafka(t, "2.8.2")}, nil
		}, "ZooKeeper mode"},
		{"no metadata.version", nil, func(t *testing.T, _ []string) ([]string, map[string]string) {
			return []string{golden.OlderKafka(t, "3.2.3")}, nil
		}, "Kafka 3.2 or older"},
		{"metadata without meta.properties", []string{"d"}, func(t *testing.T, dirs []string) ([]string, map[string]string) {
			if err := os.Remove(filepath.Join(dirs[0], "meta.properties")); err != nil {
				t.Fatal(err)
			}
			return dirs, nil
		}, "identifies its node"},
	} {
		t.Run(c.name, c.check)
	}
}

// runNamedCommand checks that the command in a rejection really serves the partitions.
func runNamedCommand(t *testing.T, err error) {
	t.Helper()
	var refused *ownership.RefusedError
	if !errors.As(err, &refused) || !strings.HasSuffix(err.Error(), ": "+ownership.ReadOnlyCommand(refused.Dirs)) {
		t.Fatalf("no command is named: %v", err)
	}
	b := brokertest.StartReadOnly(t, refused.Dirs...)
	var found []kafka.TopicPartition
	for _, dir := range refused.Dirs {
		for _, f := range must.Value(layout.FindPartitionDirs(vfs.OS(), dir)) {
			if f.State == layout.Live && filepath.Base(f.Path) != layout.MetadataDir {
				found = append(found, kafka.TopicPartition{Topic: f.Topic, Partition: f.Partition})
			}
		}
	}
	if len(found) == 0 {
		t.Error("nothing is served")
	}
	c := brokertest.LedgerClient(t, b)
	for _, tp := range found {
		if _, code := c.ForTime(t, tp.Topic, tp.Partition, -1, 0); code != 0 {
			t.Errorf("%s is not served: %v", tp, kerr.ErrorForCode(code))
		}
	}
}

// The first startup after another program renames unknown directories only with AcceptStrays. After Tidemark ran last,
// the option is not needed.
func TestStraysAfterAdoption(t *testing.T) {
	t.Parallel()
	dir := brokertest.KafkaDir(t, true)
	strays := func() (n int) {
		for _, e := range must.Value(os.ReadDir(dir)) {
			if strings.HasPrefix(e.Name(), "ghost-3.") && strings.HasSuffix(e.Name(), "-stray") {
				n++
			}
		}
		return n
	}
	start := func(accept bool) error {
		b, err := brokertest.TryStart(t, broker.Options{AcceptStrays: accept, Properties: map[string]string{"log.dirs": dir,
			"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
		if err == nil {
			brokertest.Stop(t, b)
		}
		return err
	}
	if err := start(false); !errors.As(err, new(*ownership.RefusedError)) ||
		!strings.Contains(err.Error(), "--accept-strays") || strays() != 0 {
		t.Errorf("started with %v, %d strays", err, strays())
	}
	if err := start(true); err != nil || strays() != 1 {
		t.Errorf("not started though strays are accepted: %v, %d strays", err, strays())
	}
	if err := os.CopyFS(filepath.Join(dir, "ghost-3"), os.DirFS(filepath.Join(dir, "t-a-0"))); err != nil {
		t.Fatal(err)
	}
	brokertest.WriteFile(t, filepath.Join(dir, "ghost-3", "partition.metadata"),
		"version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAZw")
	if err := start(false); err != nil || strays() != 2 {
		t.Errorf("the second start: %v, %d strays", err, strays())
	}
}
