package broker_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/kafka"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
)

func TestPartitionsTellTheirLogDirectory(t *testing.T) {
	t.Parallel()
	dirs := []string{filepath.Join(t.TempDir(), "d"), filepath.Join(t.TempDir(), "e")}
	b := brokertest.Start(t, strings.Join(dirs, ","), nil)
	if _, err := kadm.NewClient(brokertest.Client(t, b)).CreateTopic(t.Context(), 4, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	told := func() (n int) {
		for id, p := range b.Quorum().Image().Topic("a").Partitions() {
			name := kafka.TopicPartition{Topic: "a", Partition: id}
			if dir, ok := b.Dirs().DirectoryOf(name); ok && p.Directories[0] == dir.ID {
				n++
			}
		}
		return n
	}
	eventually.True(t, "four partitions name their log directory", func() bool { return told() >= 4 })
	if n := told(); n != 4 {
		t.Errorf("%d of 4 partitions have told their log directory", n)
	}
}
