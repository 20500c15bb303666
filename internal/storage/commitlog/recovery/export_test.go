package recovery

import "testing"

// HoldNoIndexes makes every survey of a test store the indexes of a segment at once.
func HoldNoIndexes(t *testing.T) {
	before := maxHeldBytes
	maxHeldBytes = 0
	t.Cleanup(func() { maxHeldBytes = before })
}
