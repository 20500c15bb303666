package broker_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/offline/target"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/casefold"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestForeignEntriesAreLeftAlone(t *testing.T) {
	brokertest.InBothRoles(t, func(t *testing.T) {
		logs, metadata := t.TempDir(), t.TempDir()
		var foreign []string
		for _, name := range []string{"lost+found/#12", ".snapshot/daily", ".Trash-1000/files", "@Recycle", ".stfolder"} {
			foreign = append(foreign, filepath.Join(logs, name), filepath.Join(metadata, name))
		}
		for _, dir := range foreign {
			must.Succeed(t, os.MkdirAll(dir, 0o700))
		}
		settings := map[string]string{"metadata.log.dir": metadata}
		b := brokertest.Start(t, logs, settings)
		brokertest.CreateTopic(t, b, ".Trash")
		brokertest.ProduceValues(t, brokertest.Client(t, b), ".Trash", 0, 3)
		brokertest.Stop(t, b)
		b = brokertest.Start(t, logs, settings)
		brokertest.ConsumeValues(t, b, ".Trash", 3)
		brokertest.Stop(t, b)
		for _, dir := range foreign {
			_, err := os.Stat(dir)
			must.Succeed(t, err)
		}
		if found, err := target.Resolve(vfs.OS(), []string{logs, logs + "/lost+found"}); err != nil || len(found) != 1 {
			t.Errorf("the tools found %v with error %v, want one partition", found, err)
		}
	})
}

func TestTopicsThatDifferInCase(t *testing.T) {
	brokertest.InBothRoles(t, func(t *testing.T) {
		for disk, want := range map[vfs.FS]error{vfs.NewMem(): nil, casefold.Wrap(vfs.NewMem()): kerr.InvalidTopicException} {
			b, err := brokertest.StartOn(t, disk, false, "/data")
			must.Succeed(t, err)
			admin := kadm.NewClient(brokertest.Client(t, b))
			for _, names := range [][]string{{"orders", "Orders"}, {"ORDERS"}, {"__Cluster_metadata"}, {"__Consumer_offsets"}} {
				created, err := admin.CreateTopics(t.Context(), 1, 1, nil, names...)
				must.Succeed(t, err, created["orders"].Err)
				if err := created[names[len(names)-1]].Err; !errors.Is(err, want) {
					t.Errorf("creating %v on %T: got error %v, want %v", names, disk, err, want)
				}
			}
			_, err = admin.DeleteTopic(t.Context(), "orders")
			must.Succeed(t, err)
			brokertest.CreateTopic(t, b, "orderS")
			brokertest.ProduceValues(t, brokertest.Client(t, b), "orderS", 0, 3)
			brokertest.Stop(t, b)
		}
	})
}
