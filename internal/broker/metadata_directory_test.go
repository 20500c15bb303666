package broker_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/brokertest"
)

// startFails expects a start on dir to fail with a text.
func startFails(t *testing.T, dir string, more map[string]string, want string) {
	t.Helper()
	props := map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
	maps.Copy(props, more)
	b, err := brokertest.TryStart(t, broker.Options{Properties: props})
	if err == nil {
		brokertest.Stop(t, b)
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v: got %v, want %q", more, err, want)
	}
}

func TestSeparateMetadataDirectory(t *testing.T) {
	data, home, other := t.TempDir(), filepath.Join(t.TempDir(), "new"), t.TempDir()
	in := func(dir string) map[string]string { return map[string]string{"metadata.log.dir": dir} }
	for round := range 2 {
		b := brokertest.Start(t, data, in(home))
		brokertest.ProduceValues(t, brokertest.Client(t, b, kgo.AllowAutoTopicCreation()), "a", round, 1)
		_, metadataErr := os.Stat(filepath.Join(home, layout.MetadataDir))
		_, dataErr := os.Stat(filepath.Join(data, "a-0"))
		if dirs := b.Quorum().Image().Broker(1).LogDirs; len(dirs) != 1 || errors.Join(metadataErr, dataErr) != nil {
			t.Errorf("registered %v; %v, %v", dirs, metadataErr, dataErr)
		}
		brokertest.Stop(t, b)
	}
	brokertest.Stop(t, brokertest.Start(t, other, nil))
	startFails(t, data, in(t.TempDir()), "mount it")
	startFails(t, t.TempDir(), in(home), "mount it")
	startFails(t, data, in(other), "belongs to node 1 of cluster")
	startFails(t, other, in(t.TempDir()), "has a metadata log")
	startFails(t, data, nil, "metadata.log.dir")
}
