package broker_test

import (
	"strings"
	"testing"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

func TestEmptyMountPointTakesNoUpload(t *testing.T) {
	t.Parallel()
	o := brokertest.GoldenOptions(t)
	o.Properties["rsm.config.storage.root"] = t.TempDir()
	b := must.Value(brokertest.TryStart(t, o))
	defer brokertest.Stop(t, b)
	store := b.Tiers().Store.Bucket()
	eventually.True(t, "an error that names the cause", func() bool {
		_, err := store.Put(t.Context(), "0.catalog", strings.NewReader(""), 0)
		return err != nil && strings.Contains(err.Error(), "mount its volume")
	})
}
