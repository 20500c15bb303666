//go:build synctests

package sim

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// Broker 1 has a corrupt batch after the first record of a transaction, and no snapshot that shows whether the
// transaction has ended. Broker 2 has the intact batch, and returns later.
func TestOpenTransactionWaitsForARepair(t *testing.T) {
	runEach(t, txnOptions(3), scenarios{
		"corrupt commit marker":  corruptCommitMarker,
		"hanging transaction v1": hangingBeforeCorruption(false),
		"hanging transaction v2": hangingBeforeCorruption(true),
	})
}

func corruptCommitMarker(t *testing.T, c *cluster.Cluster) {
	f := newTxnFixture(t, c, false)
	c.CreateTopic(t, "t", segmentPerBatch, []int32{1, 2})
	p := f.start()
	must.Succeed(t, p.produce("t", "committed"))
	time.Sleep(time.Second)
	p.end(true)
	time.Sleep(time.Second)
	put(t, c.Client(t), "x", "x")
	time.Sleep(time.Minute)
	c.Broker(2).Stop(t)
	c.Broker(1).Stop(t)
	corruptSecondSegment(t, c.Broker(1))
	for restarts := range 2 { // the second startup has a snapshot, and need not read the marker
		if restarts > 0 {
			c.Broker(1).Stop(t)
		}
		c.Broker(1).Start(t)
		f.connect()
		time.Sleep(time.Minute)
		f.wantLogged("aborted a hanging transaction", false)
	}
	f.wantAfterRepair("committed x")
}

// hangingBeforeCorruption lets the producer's next instance try to commit before the repair. Its marker must not also
// commit the hanging transaction.
func hangingBeforeCorruption(v2 bool) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		f := newTxnFixture(t, c, v2)
		c.CreateTopic(t, "t", segmentPerBatch, []int32{1, 2})
		p := f.start()
		f.writeBack(kafka.TransactionsTopic)
		must.Succeed(t, p.produce("t", "hanging"))
		time.Sleep(time.Second)
		put(t, c.Client(t), "x", "x")
		put(t, c.Client(t), "y", "y")
		f.writeBack("t")
		c.Broker(2).PowerOff(t, rand.New(loseAll{}))
		time.Sleep(time.Minute) // until it has left the ISR
		c.Broker(1).PowerOff(t, rand.New(loseAll{}))
		c.Broker(3).PowerOff(t, rand.New(loseAll{}))
		corruptSecondSegment(t, c.Broker(1))
		c.Broker(1).Launch(t)
		c.Broker(3).Launch(t)
		time.Sleep(2 * time.Minute)
		f.connect()
		next, committed := f.start(), make(chan error, 1)
		go func() {
			err := next.produce("t", "new")
			if err == nil {
				err = next.tryEnd(true)
			}
			committed <- err
		}()
		time.Sleep(3 * time.Second)
		c.Broker(2).Start(t)
		must.Succeed(t, <-committed)
		f.wantAfterRepair("x y new")
	}
}

func corruptSecondSegment(t *testing.T, n *cluster.Node) {
	path := n.SegmentFiles("t", 0)[1]
	n.FlipBit(t, path, must.Value(n.FS.Stat(path)).Size()-1, 0)
	for _, snapshot := range n.PartitionFiles("t", 0, "*.snapshot") {
		must.Succeed(t, n.FS.Remove(snapshot))
	}
}

func (f *txnFixture) wantAfterRepair(want string) {
	f.EndFaults(f.t)
	f.Broker(1).AwaitLog(f.t, "repaired a corrupt segment")
	time.Sleep(time.Minute)
	put(f.t, f.Client(f.t), "last", "last")
	if got := strings.Join(f.read("t"), " "); got != want {
		f.t.Errorf("committed: got %q, want %q", got, want)
	}
}
