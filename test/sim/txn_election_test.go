//go:build synctests

package sim

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// restartAfterKill leaves a broker in sync, with a crash in its past.
func (f *txnFixture) restartAfterKill(n *cluster.Node) {
	n.Kill(f.t)
	n.Start(f.t)
	f.awaitReplicas()
}

func (f *txnFixture) awaitReplicas() {
	for _, topic := range txnLogs {
		f.WaitInSync(f.t, topic)
	}
	f.connect()
}

// startAged returns a producer whose earlier transactions fill the first segment of topic a. Any later read of that
// segment increases the counter.
func (f *txnFixture) startAged() (*txnProducer, *atomic.Int64) {
	must.Succeed(f.t, cluster.RequestConfig(f.t.Context(), f.client, "a", "segment.bytes", "1048576"))
	p, reads := f.start(), &atomic.Int64{}
	for range 4 {
		must.Succeed(f.t, p.produce("a", strings.Repeat("x", 400_000)))
		p.end(false)
	}
	time.Sleep(time.Second)
	for _, n := range f.Brokers {
		n.TrapDisk(func(op faultfs.Op, path string) bool {
			if op == faultfs.ReadAt && strings.HasSuffix(path, "/a-0/00000000000000000000.log") {
				reads.Add(1)
			}
			return false
		})
	}
	return p, reads
}

func (f *txnFixture) wantNoRecovery(p *txnProducer, reads *atomic.Int64, values string) {
	f.t.Helper()
	time.Sleep(5 * time.Second)
	if n := reads.Load(); n > 0 {
		f.t.Errorf("the election caused %d reads of an old segment", n)
	}
	f.want(p, values, values)
	f.wantLogged("hanging transaction", false)
}

func TestTransactionsAcrossCleanElections(t *testing.T) {
	txnScenarios{
		"leader has crashed before": func(f *txnFixture) {
			f.restartAfterKill(f.Broker(2))
			p, reads := f.startAged()
			p.write("1")
			f.MakeLeader(f.t, "a", f.Broker(2))
			f.wantNoRecovery(p.write("2").end(true), reads, "1 2")
		},
		"durable transaction has a partition without records": func(f *txnFixture) {
			f.syncTopicA()
			p := f.start().write("1")
			p.addGroup()
			f.restartAfterKill(f.Broker(2))
			f.want(p.end(true), "1", "1")
		},
		"coordinator moves during a commit": func(f *txnFixture) {
			f.PlaceTransactions(f.t, []int32{2, 3})
			f.MoveReplicas(f.t, "a", []int32{1})
			p, reads := f.startAged()
			p.write("1")
			f.BlockReplication(f.Broker(2), f.Broker(1)) // the marker for a does not arrive
			p.end(true)
			f.PlaceTransactions(f.t, []int32{3, 2})
			p.write("2").end(true)
			f.Heal()
			f.wantNoRecovery(p, reads, "1 2")
		},
		"records do not wait for the coordinator": func(f *txnFixture) {
			f.PlaceTransactions(f.t, []int32{3})
			f.MoveReplicas(f.t, "a", []int32{1, 2})
			f.restartAfterKill(f.Broker(2))
			p := f.start().write("1")
			f.BlockReplication(f.Broker(2), f.Broker(3))
			f.MakeLeader(f.t, "a", f.Broker(2))
			must.Succeed(f.t, p.produce("a", "2"))
			must.Succeed(f.t, p.end(true).produce("b", "3")) // it follows the marker in a
			f.Heal()
			f.want(p.end(true), "1 2", "1 3")
		},
	}.run(t, txnOptions(3))
}

func TestTransactionsKeepTheirProducerID(t *testing.T) {
	after := func(fault func(*txnFixture)) func(*txnFixture) {
		return func(f *txnFixture) {
			f.PlaceTransactions(f.t, []int32{2, 1, 3})
			p := f.start().write("1").end(true)
			fault(f)
			f.awaitReplicas()
			f.ElectPreferred(f.t, kafka.TransactionsTopic)
			f.Broker(3).Stop(f.t)
			if next := f.start(); next.id != p.id || next.epoch != p.epoch+1 {
				f.t.Errorf("producer %d with epoch %d follows %d with epoch %d", next.id, next.epoch, p.id, p.epoch)
			}
		}
	}
	txnScenarios{
		"coordinator was killed": after(func(f *txnFixture) { f.restartAfterKill(f.Broker(2)) }),
		"coordinator lost power": after(func(f *txnFixture) {
			f.Broker(2).PowerOff(f.t, rand.New(loseAll{}))
			f.Broker(2).Start(f.t)
		}),
		"idle cluster lost power": after(func(f *txnFixture) {
			f.writeBack(txnLogs...)
			f.cutPower()
		}),
	}.run(t, txnOptions(3))
}
