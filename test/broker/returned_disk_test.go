package broker_test

import (
	"testing"

	"tidemark/test/harness/brokertest"
	"tidemark/vfs"
)

// The broker's own schedule must find the disk, so this test waits for it instead of calling RetryOffline.
func TestReturnedDiskIsNoticed(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		d := brokertest.MakeTwoDisks(t)
		brokertest.Rename(t, d.Second, d.Second+".aside")
		b, err := brokertest.StartOn(t, vfs.OS(), false, d.First, d.Second)
		if err != nil {
			t.Fatal(err)
		}
		brokertest.Rename(t, d.Second+".aside", d.Second)
		brokertest.LedgerClient(t, b).AwaitLeaders(t, "a", 4)
		d.Check(t, b, false, 1)
	})
}
