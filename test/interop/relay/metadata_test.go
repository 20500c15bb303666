//go:build oracle

package relay

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/relay"
	"tidemark/vfs"
)

// levels is the part with the feature levels, which no leg may change. Tidemark shows only the features that it serves,
// so Kafka has the last word.
type levels struct {
	rl    *relay.Relay
	first map[string]int16
}

func finalized(rl *relay.Relay, s *relay.Broker) (all map[string]int16) {
	eventually.True(rl.T, "the broker knows the levels", func() bool {
		all = map[string]int16{}
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "relay", "1"
		for _, f := range ledger.Ask[*kmsg.ApiVersionsResponse](rl.T, s.Client, req).FinalizedFeatures {
			all[f.Name] = f.MaxVersionLevel
		}
		return all["metadata.version"] > 0
	})
	return all
}

func (p *levels) Check(s *relay.Broker) {
	got := finalized(p.rl, s)
	if p.first == nil {
		p.first = got
	}
	if got["metadata.version"] != p.first["metadata.version"] || s.Kafka && !maps.Equal(got, p.first) {
		p.rl.T.Errorf("the levels are %v, and were %v", got, p.first)
	}
}

func (*levels) Change(*relay.Broker) {}

// snapshots is the part that makes each leg start from a snapshot of the metadata that the leg before has written.
type snapshots struct {
	rl    *relay.Relay
	found int64 // where the newest snapshot ended when the leg began
}

// metadataFiles returns the files of the metadata log that match a pattern, and the offsets with which their names
// begin.
func metadataFiles(rl *relay.Relay, pattern string) (paths []string, offsets []int64) {
	paths, _ = filepath.Glob(filepath.Join(rl.Node.Dir(), "__cluster_metadata-0", pattern))
	offsets = make([]int64, len(paths))
	for i, path := range paths {
		if _, err := fmt.Sscanf(filepath.Base(path), "%20d", &offsets[i]); err != nil {
			rl.T.Fatal(err)
		}
	}
	return paths, offsets
}

func (p *snapshots) newest() int64 {
	_, ends := metadataFiles(p.rl, "*.checkpoint")
	return slices.Max(append(ends, 0))
}

func (p *snapshots) Check(*relay.Broker) { p.found = p.newest() }

// Change writes records until there is a new snapshot, and the log's first segment is redundant.
func (p *snapshots) Change(s *relay.Broker) {
	rate := 0
	eventually.True(p.rl.T, "a new snapshot of the metadata", func() bool {
		rate++
		must.Succeed(p.rl.T, quotas.set(p.rl, s, "filler", rate))
		_, bases := metadataFiles(p.rl, "*.log")
		return p.newest() > p.found && len(bases) > 1 && bases[1] <= p.newest()
	})
}

// dropCovered removes what retention would remove in time: the older snapshots, and the segments that the newest one
// covers.
func (p *snapshots) dropCovered() {
	_, bases := metadataFiles(p.rl, "*.log")
	newest, start := p.newest(), int64(0)
	for _, base := range bases {
		if base <= newest {
			start = base
		}
	}
	paths, offsets := metadataFiles(p.rl, "0*")
	for i, path := range paths {
		if offsets[i] < start || filepath.Ext(path) == ".checkpoint" && offsets[i] < newest {
			must.Succeed(p.rl.T, os.Remove(path))
		}
	}
	epochs, err := checkpoint.OpenLeaderEpochs(vfs.OS(), filepath.Join(filepath.Dir(paths[0]), "leader-epoch-checkpoint"))
	if err == nil && epochs.TruncateFromStart(start) {
		err = epochs.Flush()
	}
	must.Succeed(p.rl.T, err)
}
