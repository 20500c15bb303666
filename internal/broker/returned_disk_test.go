//go:build long

package broker

import (
	"testing"

	"tidemark/test/harness/ledger"
	"tidemark/vfs"
)

// The broker's own schedule must find the disk, so this test waits for it instead of calling RetryOffline.
func TestReturnedDiskIsNoticed(t *testing.T) {
	d := makeTwoDisks(t)
	move(t, d.second, d.second+".aside")
	b, err := startOn(t, vfs.OS(), false, d.first, d.second)
	if err != nil {
		t.Fatal(err)
	}
	move(t, d.second+".aside", d.second)
	ledger.Dial(t, b.Addresses()[0]).WaitLed(t, "a", 4)
	d.check(t, b, false, 1)
}
