//go:build long

package logcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

// orders returns the partition orders-0 as the bucket shows it.
func (s tieredNode) orders() *catalog.Partition {
	id := tiertest.PartitionOf(s.T, vfs.OS(), s.Dir+"/orders-0")
	p, err := catalog.Load(s.Context(), s.Open(s.T), id)
	s.must(err)
	return p
}

func TestRestoreNeverChoosesAHistory(t *testing.T) {
	s := newTieredNode(t)
	p := s.orders()
	cut, last := p.Pieces[1].Next, p.Pieces[len(p.Pieces)-1].Segment.ID.String()
	all := s.expect("cat --topic orders BUCKET", 1)
	epochs := append(checkpoint.EpochsIn(p.Epochs, 0, cut), checkpoint.EpochEntry{Epoch: 1003, StartOffset: cut})
	s.must(catalog.Write(t.Context(), s.Open(t), catalog.Catalog{Partition: p.ID, LeaderEpoch: 1003, Epochs: epochs,
		Segments: p.Segments[:2], Partitions: 1}))

	leftOut := fmt.Sprintf("%d segments with the offsets %d to %d", len(p.Pieces)-2, cut, p.EndOffset-1)
	s.expect("ls BUCKET", 1, leftOut, "--history "+last)
	s.expect("verify BUCKET", 1, "warning other-history", "\nWARNING: ", leftOut)
	s.expect("cat --topic orders --history "+last+" BUCKET", 1, all)
	s.expect("cat --history newest BUCKET", 2, "is not latest")
	s.expect("cat --history longest DATA", 2, "needs the address of a bucket")
	s.expect("restore --history AAAAAAAAAAAAAAAAAAAABA BUCKET NEW", 2, "no selected partition has this segment")
	s.expect("restore --apply --old-cluster-is-gone BUCKET NEW", 2, leftOut, "several histories of orders-0")
	s.expect("restore --history latest BUCKET NEW", 1, leftOut, fmt.Sprintf("ends at offset %d; 2 segments", cut))
	ends := s.restore("--history longest")
	if got := ends[tier.PartitionID{Topic: "orders"}]; got != p.EndOffset {
		t.Fatalf("the restored log ends at offset %d, want %d", got, p.EndOffset)
	}
	s.servesAndExtends(s.serve(s.fresh).Addr(), ends)
}

func TestRestoreKeepsInheritedConfigs(t *testing.T) {
	s := newTieredNode(t)
	b := s.serve(s.Dir)
	_, err := kadm.NewClient(s.dial(b.Addr())).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "message.max.bytes", Value: new("9000000")}, {Name: "log.message.timestamp.type", Value: new("LogAppendTime")},
	})
	s.must(err)
	eventually.True(t, "the configs in the catalog", func() bool {
		c := s.orders().Catalog
		return c != nil && c.Configs["max.message.bytes"] != ""
	})
	s.must(b.Close())
	s.expect("restore --apply --rehearse --topic orders BUCKET NEW", 0, `max.message.bytes="9000000"`,
		`message.timestamp.type="LogAppendTime"`, "never change the bucket")
	_, err = os.Stat(filepath.Join(s.fresh, layout.RehearsalFile))
	s.must(err)
}
