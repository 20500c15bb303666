//go:build long

package voter

import (
	"fmt"
	"testing"

	"tidemark/test/harness/must"
)

// Node 0 is corrupt, node 1 has a new disk, and there is no leader.
func TestCorruptionBesideANewDisk(t *testing.T) {
	for _, c := range []struct {
		name, file       string
		batches, lagging int // the batches after the leader change that node 2 has and lacks
	}{
		{"leader change", firstSegment, 0, 0},
		{"data", firstSegment, 1, 0},
		{"lagging peer", firstSegment, 1, 2},
		{"vote", stateFile, 1, 1},
	} {
		for pos, size := int64(-1), int64(1); pos < size; pos++ {
			t.Run(fmt.Sprint(c.name, " ", pos), func(t *testing.T) {
				w := quietQuorum(t, 3, 3)
				a, b, intact := w.nodes[0], w.nodes[1], w.nodes[2]
				for range c.batches {
					a.propose(2)
					w.flush()
				}
				size = must.Value(a.disk.files.Stat(c.file)).Size()
				intact.stop(intact.disk.files, 0)
				for range c.lagging {
					a.propose(2)
					w.flush()
				}
				a.stop(a.disk.files, 0)
				b.stop(emptyFiles(), 0)
				a.hasVote, b.hasVote = false, false
				if pos >= 0 {
					check(t, a.disk.files.FlipBit(c.file, pos, int(pos%3)))
				} else if c.lagging == 0 || c.file == stateFile {
					check(t, a.disk.files.FailReads(c.file, size-1, 1))
				}
				w.settle()
			})
		}
	}
}
