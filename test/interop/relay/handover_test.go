//go:build oracle

package relay

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// A partition that was moved to another disk, with a link in its place, is the same to both.
func TestLinkedPartition(t *testing.T) {
	k := oracle.Get(t, oracle.Version)
	base := t.TempDir()
	dirs := []string{filepath.Join(base, "one"), filepath.Join(base, "two")}
	all := strings.Join(dirs, ",")
	node := k.Start(t, oracle.NodeOptions{Dir: dirs[0], Properties: map[string]string{"log.dirs": all}})
	c := dial(t, node.Addr)
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	writeRecords(t, c, "t", 10, 10)
	deleteBefore(t, c, "t", 4)
	node.Stop(t)
	found, err := filepath.Glob(filepath.Join(base, "*", "t-0"))
	if err != nil || len(found) != 1 {
		t.Fatalf("folders of t-0: %v, %v", found, err)
	}
	target := filepath.Join(t.TempDir(), "moved")
	if err := errors.Join(os.Rename(found[0], target), os.Symlink(target, found[0])); err != nil {
		t.Fatal(err)
	}

	p, addr := proc.Serve(t, all, 0, "--set", "tidemark.admin.listener=")
	oracle.WaitReady(t, p, addr)
	c = dial(t, addr)
	if start := startOffset(t, c, "t"); start != 4 {
		t.Errorf("Tidemark: the log starts at %d, want 4", start)
	}
	if end := writeRecords(t, c, "t", 5, 10); end != 15 {
		t.Errorf("Tidemark: the log ends at %d, want 15", end)
	}
	p.Kill(t)

	node = k.Start(t, oracle.NodeOptions{Dir: dirs[0], Properties: map[string]string{"log.dirs": all}})
	if start, n := startOffset(t, dial(t, node.Addr), "t"), readAll(t, node.Addr, "t", 4, 15); start != 4 || n != 11 {
		t.Errorf("Kafka: %d records from %d on, want 11 from 4 on", n, start)
	}
	node.Stop(t)
	if errs := node.Errors(); len(errs) > 0 {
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
	if err != nil {
		t.Fatal(err)
	}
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
	k := oracle.Get(t, oracle.Version)
	base := t.TempDir()
	dirs := []string{filepath.Join(base, "one"), filepath.Join(base, "two")}
	all := strings.Join(dirs, ",")
	options := oracle.NodeOptions{Dir: dirs[0], Properties: map[string]string{"log.dirs": all}}
	node := k.Start(t, options)
	c := dial(t, node.Addr)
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
	node.Kill(t)
	f, err := os.OpenFile(copied, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(make([]byte, 4096), 100_000)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}

	p, addr := proc.Serve(t, all, 0, "--set", "tidemark.admin.listener=")
	oracle.WaitReady(t, p, addr)
	if exit := p.Stop(t); exit != 0 {
		t.Errorf("Tidemark: exit status %d", exit)
	}

	node = k.Start(t, options)
	c = dial(t, node.Addr)
	setMoveRate(t, c, "100000000")
	eventually.True(t, "the move has ended", func() bool { return placeOf(t, c, "t") == to })
	if got := readAll(t, node.Addr, "t", 0, end); int64(got) != end {
		t.Errorf("%d records after the move, want %d", got, end)
	}
	node.Stop(t)
}
