//go:build oracle

package relay

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/checkpoint"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/vfs"
)

// levels is the part with the feature levels, which no leg may change. Tidemark shows only the features that it serves,
// so Kafka has the last word.
type levels struct {
	w     *world
	first map[string]int16
}

func finalized(w *world, s *server) (all map[string]int16) {
	eventually.True(w.t, "the broker knows the levels", func() bool {
		all = map[string]int16{}
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "relay", "1"
		for _, f := range ledger.Ask[*kmsg.ApiVersionsResponse](w.t, s.Client, req).FinalizedFeatures {
			all[f.Name] = f.MaxVersionLevel
		}
		return all["metadata.version"] > 0
	})
	return all
}

func (p *levels) check(s *server) {
	got := finalized(p.w, s)
	if p.first == nil {
		p.first = got
	}
	if got["metadata.version"] != p.first["metadata.version"] || s.kafka && !maps.Equal(got, p.first) {
		p.w.t.Errorf("the levels are %v, and were %v", got, p.first)
	}
}

func (*levels) change(*server) {}

// snapshots is the part that makes each leg start from a snapshot of the metadata that the leg before has written.
type snapshots struct {
	w     *world
	found int64 // where the newest snapshot ended when the leg began
}

// metadataFiles returns the files of the metadata log that match a pattern, and the offsets with which their names
// begin.
func (w *world) metadataFiles(pattern string) (paths []string, offsets []int64) {
	paths, _ = filepath.Glob(filepath.Join(w.dirs[0], "__cluster_metadata-0", pattern))
	offsets = make([]int64, len(paths))
	for i, path := range paths {
		if _, err := fmt.Sscanf(filepath.Base(path), "%20d", &offsets[i]); err != nil {
			w.t.Fatal(err)
		}
	}
	return paths, offsets
}

func (p *snapshots) newest() int64 {
	_, ends := p.w.metadataFiles("*.checkpoint")
	return slices.Max(append(ends, 0))
}

func (p *snapshots) check(*server) { p.found = p.newest() }

// change writes records until there is a new snapshot, and the log's first segment is redundant.
func (p *snapshots) change(s *server) {
	rate := 0
	eventually.True(p.w.t, "a new snapshot of the metadata", func() bool {
		rate++
		if err := quotas.set(p.w, s, "filler", rate); err != nil {
			p.w.t.Fatal(err)
		}
		_, bases := p.w.metadataFiles("*.log")
		return p.newest() > p.found && len(bases) > 1 && bases[1] <= p.newest()
	})
}

// dropCovered removes what retention would remove in time: the older snapshots, and the segments that the newest one
// covers.
func (p *snapshots) dropCovered() {
	_, bases := p.w.metadataFiles("*.log")
	newest, start := p.newest(), int64(0)
	for _, base := range bases {
		if base <= newest {
			start = base
		}
	}
	paths, offsets := p.w.metadataFiles("0*")
	for i, path := range paths {
		if offsets[i] < start || filepath.Ext(path) == ".checkpoint" && offsets[i] < newest {
			if err := os.Remove(path); err != nil {
				p.w.t.Fatal(err)
			}
		}
	}
	epochs, err := checkpoint.OpenLeaderEpochs(vfs.OS(), filepath.Join(filepath.Dir(paths[0]), "leader-epoch-checkpoint"))
	if err == nil && epochs.TruncateFromStart(start) {
		err = epochs.Flush()
	}
	if err != nil {
		p.w.t.Fatal(err)
	}
}
