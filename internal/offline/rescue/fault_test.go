package rescue

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// smallNode is a stopped node with the topic orders, and the topic lost, which was deleted after the moment.
type smallNode struct {
	disk
	moment
}

func newSmallNode(t *testing.T, dirs ...string) (n smallNode) {
	mem := vfs.NewMem()
	n.disk = disk{mem, dirs, "1"}
	n.serve(t, startTidemark, func(c *client) {
		c.create("orders", 1)
		c.create("lost", 2, "retention.ms", "-1")
		for _, topic := range []string{"orders", "lost"} {
			x := c.begin("x")
			x.produce(topic, 0, "eve", "bob")
			x.end(false)
			c.commit("billing", topic, 0, c.produce(topic, 0, "ann", "eve", "bob"))
		}
		c.trim("lost")
		n.moment = moment{seen: c.view(), timeMs: mark()}
		c.delete("lost")
	})
	mem.SyncAll()
	return n
}

// afterPowerLoss returns a copy of a disk in memory, with some of its unsynced changes.
func (d disk) afterPowerLoss(seed int64, keep float64) disk {
	return d.on(d.fs.(*vfs.Mem).CrashClone(rand.New(rand.NewPCG(uint64(seed), 0)), keep))
}

func (d disk) afterSync() disk {
	d.fs.(*vfs.Mem).SyncAll()
	return d
}

func (d disk) clone() disk { return d.afterPowerLoss(0, 1) }

// interrupt ends a tool at each of its changes in turn, by a kill and by a power loss. It passes the disk to between,
// runs the tool again, and passes the disk to after. Only a run with a larger scale tries every change.
func interrupt(t *testing.T, start disk, run tool, between, after func(disk)) {
	start.clone().applyDurably(t, run)
	samples, changes := int64(25), new(atomic.Int64)
	if testing.Short() {
		samples = 3
	} else if trial.Scale(t) > 1 {
		samples = math.MaxInt64
	}
	start.on(faultfs.Wrap(start.clone().fs, faultfs.Func(func(op faultfs.Op, _ string) error {
		if op.Mutates() {
			changes.Add(1)
		}
		return nil
	}))).apply(t, run)
	t.Logf("%d changes", changes.Load())
	stride := max(changes.Load()/samples, 1)
	for n := 1 + stride/2; ; n += stride {
		d := start.clone()
		fault := &faultfs.Nth{N: n, Sticky: true, Match: func(op faultfs.Op, _ string) bool { return op.Mutates() }}
		failing := d.on(faultfs.Wrap(d.fs, fault))
		_, err := run(failing, failing.options(t))
		if !fault.Fired() {
			check(t, err)
			after(d.afterPowerLoss(n, 0))
			return
		}
		if err != nil && !errors.Is(err, faultfs.ErrInjected) {
			t.Fatalf("change %d: got error %v", n, err)
		}
		for _, keep := range []float64{1, 0.5} {
			crashed := d.afterPowerLoss(n, keep)
			between(crashed.clone())
			// A copy that was complete before the failure is rejected like any other directory with files.
			if _, err := run(crashed, crashed.options(t)); err != nil && !strings.Contains(err.Error(), "is not empty") {
				t.Fatalf("after change %d: %v", n, err)
			}
			after(crashed)
		}
	}
}

// rejectedOr checks that a broker either rejects a disk or serves one of the views.
func (d disk) rejectedOr(t *testing.T, views ...view) {
	t.Helper()
	b, err := tryTidemark(t, d)
	if err != nil {
		return
	}
	check(t, b.Stop(context.Background()))
	got := d.view(t)
	i := slices.IndexFunc(views, func(v view) bool { return len(v) == len(got) })
	same(t, "after the interruption", views[max(i, 0)], got)
}

func TestInterruptedUndelete(t *testing.T) {
	n, run := newSmallNode(t, "/a", "/b"), undelete(UndeleteOptions{})
	restored := func(d disk) { same(t, "restored", n.seen, d.view(t)) }
	interrupt(t, n.disk, run, func(d disk) {
		d.serve(t, startTidemark, func(c *client) { same(t, "other topic", n.seen.of("orders"), c.view().of("orders")) })
		d.apply(t, run)
		restored(d)
	}, restored)
}

// Of two writes without a flush, a power loss could keep only the second. The log would then count as corrupt.
func TestEachAppendIsFlushedBeforeTheNext(t *testing.T) {
	n, _ := newRecreatedNode(t, "/a")
	for _, f := range n.partitionDirs(t, func(f *partitionDir) bool { return f.Topic == "lost" && f.Partition == 0 }) {
		n.addForeignBatch(t, f, 5000) // so the metadata log gets a batch of producer ids too
	}
	var unflushed sync.Map
	n.on(faultfs.Wrap(n.fs, faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.Sync {
			unflushed.Delete(name)
		} else if op == faultfs.WriteAt && strings.HasSuffix(name, ".log") {
			if _, again := unflushed.Swap(name, true); again {
				t.Errorf("%s is written twice without a flush", name)
			}
		}
		return nil
	}))).apply(t, replace)
}

func TestInterruptedAdopt(t *testing.T) {
	n := newSmallNode(t, "/a", "/b")
	want := n.seen.of("orders")
	interrupt(t, n.disk, adopt(AdoptOptions{ClusterID: otherCluster, NodeID: new(int32(7))}), func(d disk) {
		d.rejectedOr(t, want)
		disk{d.fs, d.dirs, "7"}.rejectedOr(t, want)
	}, func(d disk) { same(t, "adopted", want, disk{d.fs, d.dirs, "7"}.view(t)) })
}

func TestInterruptedAsOf(t *testing.T) {
	n := newSmallNode(t, "/a")
	before := n.sums(t)
	interrupt(t, n.disk, asOf(AsOfOptions{TimeMs: n.timeMs, To: "/new/copy"}),
		func(d disk) { d.copiedTo("/new/copy").rejectedOr(t, n.seen, view{}) },
		func(d disk) {
			same(t, "source", before, d.sums(t))
			same(t, "copy", n.seen, d.copiedTo("/new/copy").view(t))
		})
}

func TestInterruptedCut(t *testing.T) {
	n := newSmallNode(t, "/a")
	want := n.seen.of("orders").without(isEve)
	interrupt(t, n.disk, cutEve, func(d disk) { same(t, "other records", want, d.view(t).without(isEve)) }, func(d disk) {
		same(t, "cut", want, d.view(t))
		for name := range d.sums(t) {
			same(t, name+" is a copy", false, strings.Contains(name, "cut-") || strings.HasSuffix(name, ".cleaned"))
		}
	})
}
