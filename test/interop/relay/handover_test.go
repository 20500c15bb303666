//go:build oracle

package relay

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
)

// A partition that was moved to another disk, with a link in its place, is the same to both.
func TestLinkedPartition(t *testing.T) {
	n := twoDisks(t)
	n.Start(t)
	c := n.Client(t)
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	writeRecords(t, c, "t", 10, 10)
	deleteBefore(t, c, "t", 4)
	n.Stop(t)
	found, err := filepath.Glob(filepath.Join(filepath.Dir(n.Dir()), "*", "t-0"))
	if err != nil || len(found) != 1 {
		t.Fatalf("folders of t-0: %v, %v", found, err)
	}
	target := filepath.Join(t.TempDir(), "moved")
	must.Succeed(t, errors.Join(os.Rename(found[0], target), os.Symlink(target, found[0])))

	n.StartAs(t, node.Binary{})
	c = n.Client(t)
	if start := startOffset(t, c, "t"); start != 4 {
		t.Errorf("Tidemark: the log starts at %d, want 4", start)
	}
	if end := writeRecords(t, c, "t", 5, 10); end != 15 {
		t.Errorf("Tidemark: the log ends at %d, want 15", end)
	}
	n.Kill(t)

	n.StartAs(t, node.Kafka{})
	if start, got := startOffset(t, n.Client(t), "t"), readAll(t, n.Addr, "t", 4, 15); start != 4 || got != 11 {
		t.Errorf("Kafka: %d records from %d on, want 11 from 4 on", got, start)
	}
	n.Stop(t)
	if errs := oracle.Errors(n.Log()); len(errs) > 0 {
		t.Errorf("Kafka complains: %q", errs)
	}
}

func deleteBefore(t *testing.T, c *kgo.Client, topic string, offset int64) {
	t.Helper()
	var o kadm.Offsets
	o.Add(kadm.Offset{Topic: topic, At: offset})
	if r, err := kadm.NewClient(c).DeleteRecords(t.Context(), o); err != nil || r.Error() != nil {
		t.Fatalf("delete records: %v, %v", err, r.Error())
	}
}

// setMoveRate sets how many bytes a second a broker copies between its log directories.
func setMoveRate(t *testing.T, c *kgo.Client, rate string) {
	t.Helper()
	change := kadm.AlterConfig{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Value: &rate}
	r, err := kadm.NewClient(c).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{change}, 1)
	if err != nil || r[0].Err != nil {
		t.Fatalf("set the rate of moves: %v, %v", err, r)
	}
}

// placeOf is the log directory of a partition.
func placeOf(t *testing.T, c *kgo.Client, topic string) (dir string) {
	t.Helper()
	all, err := kadm.NewClient(c).DescribeBrokerLogDirs(t.Context(), 1, nil)
	must.Succeed(t, err)
	all.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if p.Topic == topic && !p.IsFuture {
			dir = p.Dir
		}
	})
	return dir
}

// Kafka is killed while it moves a partition to another disk, and loses a block of the copy that was not written yet.
// Tidemark starts and stops. Then Kafka ends the move, and every record is there.
func TestHalfMovedPartition(t *testing.T) {
	n := twoDisks(t)
	n.Start(t)
	dirs := n.Dirs()
	c := n.Client(t)
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	end := writeRecords(t, c, "t", 150, 20_000)
	setMoveRate(t, c, "1000")
	to := dirs[0]
	if placeOf(t, c, "t") == to {
		to = dirs[1]
	}
	move := kadm.AlterReplicaLogDirsReq{}
	move.Add(to, kadm.TopicsSet{"t": {0: {}}})
	if r, err := kadm.NewClient(c).AlterBrokerReplicaLogDirs(t.Context(), 1, move); err != nil || r["t"][0].Err != nil {
		t.Fatalf("move: %v, %v", err, r)
	}
	var copied string
	eventually.True(t, "a part of the copy is there", func() bool {
		found, _ := filepath.Glob(filepath.Join(to, "t-0.*-future", "*.log"))
		if len(found) == 0 {
			return false
		}
		copied = found[0]
		info, err := os.Stat(copied)
		return err == nil && info.Size() > 200_000
	})
	n.Kill(t)
	f, err := os.OpenFile(copied, os.O_RDWR, 0)
	must.Succeed(t, err)
	_, err = f.WriteAt(make([]byte, 4096), 100_000)
	must.Succeed(t, errors.Join(err, f.Close()))

	n.StartAs(t, node.Binary{})
	n.Stop(t)

	n.StartAs(t, node.Kafka{})
	c = n.Client(t)
	setMoveRate(t, c, "100000000")
	eventually.True(t, "the move has ended", func() bool { return placeOf(t, c, "t") == to })
	if got := readAll(t, n.Addr, "t", 0, end); int64(got) != end {
		t.Errorf("%d records after the move, want %d", got, end)
	}
	n.Stop(t)
}
