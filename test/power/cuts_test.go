//go:build linux && oracle

package power

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/blockdev"
	"tidemark/test/harness/trial"
)

// flushSetting is a way to configure fsync, and what it promises.
type flushSetting struct {
	configs     []string      // of the broker
	ownDefault  bool          // the broker has no flush config
	brokerSyncs bool          // every log syncs each append
	topicSyncs  bool          // the topics other than audit have flush.messages=1
	maxDelay    time.Duration // if not 0, a write survives once it has been acknowledged for this long
}

var (
	topicFlush  = flushSetting{topicSyncs: true}
	brokerFlush = flushSetting{configs: []string{"log.flush.interval.messages=1"}, brokerSyncs: true}
	// The delay is far above the interval, so that a busy machine does not exceed it.
	periodicFlush = flushSetting{
		configs:  []string{"log.flush.interval.ms=200"},
		maxDelay: 5 * time.Second,
	}
)

func (f flushSetting) syncs(p partition) bool {
	return f.brokerSyncs || f.topicSyncs && p.topic != audit
}

type scenario struct {
	name        string
	nodes, cuts int
	flush       flushSetting
	bursts      bool // a producer outruns the disk, so that several rolled segments are unflushed at once
	control     bool // it must lose acknowledged writes, which shows that the cuts and the checks work
}

var scenarios = []scenario{
	{name: "no-flush", nodes: 1, cuts: 12, control: true},
	{name: "topic-flush", nodes: 1, cuts: 12, flush: topicFlush},
	{name: "defaults", nodes: 1, cuts: 12, flush: flushSetting{ownDefault: true, brokerSyncs: true}},
	{name: "periodic-flush", nodes: 1, cuts: 12, flush: periodicFlush},
	{name: "bursts", nodes: 1, cuts: 12, bursts: true},
	{name: "cluster-no-flush", nodes: 3, cuts: 2},
	{name: "cluster-topic-flush", nodes: 3, cuts: 2, flush: topicFlush},
	{name: "cluster-broker-flush", nodes: 3, cuts: 1, flush: brokerFlush},
}

func TestPowerCuts(t *testing.T) {
	for _, s := range scenarios {
		for _, fileSystem := range fileSystems {
			t.Run(s.name+"/"+string(fileSystem), func(t *testing.T) {
				t.Parallel()
				s.run(t, fileSystem)
			})
		}
	}
}

func (s scenario) run(t *testing.T, fileSystem blockdev.FileSystem) {
	row := results.newRow(t)
	seeds := rand.New(rand.NewPCG(trial.Seed(t), uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	create := newCluster
	if s.flush.ownDefault {
		create = newClusterWithDefaults
	}
	c := create(t, fileSystem, s.nodes, s.flush.configs...)
	h := s.record(t, c, seeds)
	for i := range cmp.Or(*cutsFlag, s.cuts*trial.Scale(t)) {
		random := fork(seeds)
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			r := row.newRun(t)
			cut, percent := h.chooseCut(random), []int{0, 50, 50, 100}[random.IntN(4)]
			t.Logf("the power fails after %v, and %d%% of the writes in the disk's cache survive",
				cut.Sub(h.start).Round(time.Millisecond), percent)
			for i, n := range c {
				n.disk.CutPower(t, h.disks[i], cut, func() bool { return random.IntN(100) < percent })
			}
			c.restart(r)
			if delivered := c.resume(r); delivered != nil {
				checker{r, c, s.flush, h, cut, delivered}.check()
			}
			c.shutDown(r)
			c.verify(r)
		})
	}
	if s.control && row.lost == 0 {
		t.Error("the control found no lost write, so the other scenarios prove nothing")
	}
}

// chooseCut returns a random time of the workload. Half of the cuts interrupt a flush, because the disk's cache is
// fullest then.
func (h *history) chooseCut(random *rand.Rand) time.Time {
	cut := h.start.Add(time.Duration(random.Float64() * float64(h.end.Sub(h.start))))
	flushes := h.disks[0].Flushes
	next, _ := slices.BinarySearchFunc(flushes, cut, time.Time.Compare)
	if random.IntN(2) == 0 && next < len(flushes) {
		return flushes[next]
	}
	return cut
}
