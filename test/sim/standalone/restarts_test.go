//go:build synctests

package standalone

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/offline/verify"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/trial"
	"tidemark/vfs/faultfs"
)

// TestRandomRestarts stops, kills and powers off a single node in the middle of its work, also during its recovery,
// and changes its configs between the starts. Producers, transactions and "log replay" run meanwhile.
//
// In a third of the seeds, the power also fails while the node does not sync each append. These have only plain
// producers, because transactions and replays are then not expected to survive.
func TestRandomRestarts(t *testing.T) {
	t.Parallel()
	settings := maps.Clone(node.Quick)
	for _, prefix := range []string{"log", "offsets.topic", "transaction.state.log"} {
		settings[prefix+".segment.bytes"] = "1048576" // recovery reads all of a preallocated segment
	}
	for seed := range trial.Seeds(t, trial.Count(12, 2)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			withSingleNode(t, settings, func(n singleNode) {
				r := &restarts{singleNode: n, rng: rand.New(rand.NewPCG(seed, 0)), losesWrites: seed%3 == 0}
				r.changesIndexes = seed%2 == 0
				r.history = newRestartHistory(n)
				for range 8 {
					r.runUntilFault()
					r.restart()
					r.history.check()
				}
				if !r.losesWrites {
					r.history.checkReplay()
				}
				n.Stop(n.t)
				for _, f := range ledger.Findings(n.t, n.FS, n.Dirs()) {
					// An index may have been rebuilt with a smaller size or another interval.
					if f.Kind != verify.IndexSparse || !r.changesIndexes {
						n.t.Errorf("log verify: %+v", f)
					}
				}
			})
		})
	}
}

// restarts chooses the configs and the faults of one seed.
type restarts struct {
	singleNode
	rng            *rand.Rand
	history        *restartHistory
	losesWrites    bool // the power may fail while appends are not synced
	changesIndexes bool // the configs log.index.* may change
}

func (r *restarts) oneIn(n int) bool { return r.rng.IntN(n) == 0 }

// unsyncedConfigs each replace a single node's default of syncing every append.
var unsyncedConfigs = map[string]string{"log.flush.interval.messages": "7", "log.flush.interval.ms": "300"}

// storageConfigs change which files a log has, or what is in them.
var storageConfigs = map[string]string{
	"log.index.interval.bytes": "200", "log.index.size.max.bytes": "96", "log.preallocate": "true",
	"log.roll.ms": "600000", "log.flush.offset.checkpoint.interval.ms": "500", "compression.type": "lz4",
	"replica.high.watermark.checkpoint.interval.ms": "200",
}

func (r *restarts) changeConfigs() {
	for _, configs := range []map[string]string{unsyncedConfigs, storageConfigs} {
		for _, key := range slices.Sorted(maps.Keys(configs)) {
			delete(r.Settings, key)
			if r.oneIn(5) && (r.changesIndexes || !strings.HasPrefix(key, "log.index.")) {
				r.Settings[key] = configs[key]
			}
		}
	}
}

// changed returns the configs that changeConfigs has set.
func (r *restarts) changed() map[string]string {
	configs := maps.Clone(r.Settings)
	maps.DeleteFunc(configs, func(key, _ string) bool { return unsyncedConfigs[key]+storageConfigs[key] == "" })
	return configs
}

// chooseTopicConfig reports whether the topic syncs each append from now on.
func (r *restarts) chooseTopicConfig() (syncs bool) {
	change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "flush.ms"}
	if r.oneIn(5) {
		change = kadm.AlterConfig{Name: "flush.ms", Value: new("300")}
	}
	client := r.Client(r.t)
	defer client.Close()
	altered, err := kadm.NewClient(client).AlterTopicConfigs(r.t.Context(), []kadm.AlterConfig{change}, restartTopic)
	must.Succeed(r.t, err)
	must.Succeed(r.t, altered[0].Err)
	time.Sleep(100 * time.Millisecond) // the logs get the config after the response
	syncs = change.Op == kadm.DeleteConfig
	for key := range unsyncedConfigs {
		syncs = syncs && r.Settings[key] == ""
	}
	return syncs
}

func (r *restarts) runUntilFault() {
	syncs := r.chooseTopicConfig()
	stopClients := r.history.startClients(r.rng, !r.losesWrites)
	time.Sleep(time.Duration(r.rng.Int64N(int64(7 * time.Second))))
	lost := false
	switch fault := r.rng.IntN(5); {
	case fault == 0:
		r.t.Logf("clean shutdown; configs %v", r.changed())
		r.Stop(r.t)
	case fault == 1 || !syncs && !r.losesWrites:
		r.t.Logf("kill; configs %v", r.changed())
		r.awaitChange(40)
		r.Kill(r.t)
	default:
		r.t.Logf("power loss, synced: %t; configs %v", syncs, r.changed())
		r.awaitChange(40)
		r.PowerOff(r.t, r.rng)
		lost = !syncs
	}
	stopClients(lost)
}

// awaitChange stops the disk at a random one of its next changes, so that a fault comes in the middle of an operation.
// It launches a node that is not running.
func (r *restarts) awaitChange(among int64) {
	var left atomic.Int64
	left.Store(r.rng.Int64N(among))
	reached := make(chan struct{})
	signal := sync.OnceFunc(func() { close(reached) })
	r.TrapDisk(func(op faultfs.Op, _ string) bool {
		trapped := op.Mutates() && left.Add(-1) < 0
		if trapped {
			signal()
		}
		return trapped
	})
	if !r.Running() {
		r.Launch(r.t)
	}
	select {
	case <-reached:
	case <-time.After(time.Second):
	}
}

func (r *restarts) restart() {
	r.changeConfigs()
	for r.oneIn(3) {
		r.t.Log("power loss during the startup")
		r.awaitChange(400)
		r.PowerOff(r.t, r.rng)
		r.changeConfigs()
	}
	r.TrapDisk(func(faultfs.Op, string) bool { return false })
	r.Start(r.t)
}
