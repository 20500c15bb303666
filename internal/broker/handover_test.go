package broker_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark"
	"tidemark/internal/broker"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// An empty log would use the offsets again. A partition that was empty has lost nothing.
func TestMissingPartitionStaysOfflineUntilItsLossIsAccepted(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	b := brokertest.Start(t, dir, nil)
	c := brokertest.Client(t, b)
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "full"); err != nil {
		t.Fatal(err)
	}
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "empty"); err != nil {
		t.Fatal(err)
	}
	brokertest.ProduceValues(t, c, "full", 0, 7)
	brokertest.Stop(t, b)
	for _, folder := range []string{"full-0", "empty-0"} {
		if err := os.RemoveAll(filepath.Join(dir, folder)); err != nil {
			t.Fatal(err)
		}
	}
	warnings := brokertest.WarningsOf(broker.Options{Properties: map[string]string{"log.dirs": dir,
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}},
		func(o broker.Options) { must.Value(broker.Check(t.Context(), o)) })
	text := strings.Join(warnings, "")
	if !strings.Contains(text, `recreate the partition empty" partitions=full-0 dir=`) {
		t.Errorf("a check logged %q", text)
	}
	for i, accept := range []bool{false, false, true, false} {
		b, log := brokertest.StartLogged(t, broker.Options{Properties: map[string]string{"log.dirs": dir},
			AcceptLostLogs: accept})
		lines := regexp.MustCompile(`msg="partition is (offline|recreated).*`).FindAllString(log, -1)
		named := len(lines) == 1 &&
			strings.HasSuffix(lines[0], "partition=full-0 dir="+dir+" expected_records=7 expected_end_offset=7")
		if i < 3 && !named || i == 3 && lines != nil {
			t.Errorf("start %d logged %q", i, lines)
		}
		if _, err := os.Stat(filepath.Join(dir, "full-0")); (err == nil) != (i >= 2) {
			t.Errorf("start %d: the partition directory gives %v", i, err)
		}
		brokertest.Stop(t, b)
	}
}

func TestRepairedLogEndNeedsNoCutFile(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	b := brokertest.Start(t, dir, nil)
	c := brokertest.Client(t, b)
	must.Value(kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "a"))
	brokertest.ProduceValues(t, c, "a", 0, 7)
	brokertest.Stop(t, b)
	partition := filepath.Join(dir, "a-0")
	name := filepath.Join(partition, layout.FileName(0, layout.Log))
	data := must.Value(os.ReadFile(name))
	copy(data[len(data)-4:], "bad")
	must.Succeed(t, os.WriteFile(name, data, 0o600))
	_, _, _, err := offlinetest.Repair(t, vfs.OS(), partition, true)
	must.Succeed(t, err)
	must.Succeed(t, os.Remove(must.Value(filepath.Glob(filepath.Join(partition, "cut-*")))[0]))
	for range 2 {
		b, log := brokertest.StartLogged(t, broker.Options{Properties: map[string]string{"log.dirs": dir}})
		if strings.Contains(log, "consumers stop there") {
			t.Error(log)
		}
		brokertest.Stop(t, b)
	}
}

// A copy that Kafka began in another log directory is listed as a future log. Cancelling the move deletes it.
func TestHalfMovedPartition(t *testing.T) {
	t.Parallel()
	dirs := brokertest.UsedDirs(t, "d", "e")
	for i, dir := range dirs {
		from, to := filepath.Join(dir, "a-0"), filepath.Join(dirs[1-i], "a-0.6f7caada4be843dbaf633b7373e811e9-future")
		if err := os.CopyFS(to, os.DirFS(from)); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
	}
	b := brokertest.Start(t, strings.Join(dirs, ","),
		map[string]string{"replica.alter.log.dirs.io.max.bytes.per.second": "0"})
	admin := kadm.NewClient(brokertest.Client(t, b))
	described := func() (home string, copies int) {
		all, err := admin.DescribeBrokerLogDirs(t.Context(), b.Config().NodeID, nil)
		if err != nil {
			t.Fatal(err)
		}
		all.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if p.IsFuture {
				copies++
			} else if p.Topic == "a" && p.Partition == 0 {
				home = p.Dir
			}
		})
		return home, copies
	}
	home, copies := described()
	if copies != 1 || !slices.Contains(dirs, home) {
		t.Fatalf("a-0 is in %q, and there are %d copies, want 1", home, copies)
	}
	stay := kadm.AlterReplicaLogDirsReq{}
	stay.Add(home, kadm.TopicsSet{"a": {0: {}}})
	answer, err := admin.AlterBrokerReplicaLogDirs(t.Context(), b.Config().NodeID, stay)
	if err != nil || answer["a"][0].Err != nil {
		t.Fatalf("a-0 is to stay: %v, %v", err, answer)
	}
	if now, copies := described(); copies != 0 || now != home {
		t.Errorf("a-0 is in %q, and there are %d copies, want none", now, copies)
	}
}

// The broker follows links to partitions and to the metadata log. The embedded store follows links to partitions.
func TestLinkedPartitionIsServed(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	b := brokertest.Start(t, dir, nil)
	brokertest.ProduceValues(t, brokertest.Client(t, b, kgo.AllowAutoTopicCreation()), "a", 0, 3)
	brokertest.Stop(t, b)
	for _, name := range []string{"a-0", "__cluster_metadata-0"} {
		target, folder := filepath.Join(t.TempDir(), "elsewhere"), filepath.Join(dir, name)
		if err := errors.Join(os.Rename(folder, target), os.Symlink(target, folder)); err != nil {
			t.Fatal(err)
		}
	}
	store, err := tidemark.OpenReadOnly(dir, tidemark.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if partitions, err := store.Partitions(); err != nil || !slices.Contains(partitions, tidemark.Partition{Topic: "a"}) {
		t.Errorf("partitions of the store: %v, %v", partitions, err)
	}
	b = brokertest.Start(t, dir, nil)
	if got := brokertest.ConsumeValues(t, b, "a", 3); !slices.Equal(got, []string{"v0", "v1", "v2"}) {
		t.Errorf("got %v", got)
	}
}

// If a partition's disk is not mounted, only that partition is offline, and it returns with the disk.
func TestPartitionWithoutItsDisk(t *testing.T) {
	t.Parallel()
	dirs := brokertest.UsedDirs(t, "d", "e")
	found, err := filepath.Glob(filepath.Join(filepath.Dir(dirs[0]), "*", "a-0"))
	if err != nil || len(found) != 1 {
		t.Fatalf("folders of a-0: %v, %v", found, err)
	}
	target := filepath.Join(t.TempDir(), "disk")
	if err := errors.Join(os.Rename(found[0], target+".away"), os.Symlink(target, found[0])); err != nil {
		t.Fatal(err)
	}
	for _, mounted := range []bool{false, true} {
		if mounted {
			if err := os.Rename(target+".away", target); err != nil {
				t.Fatal(err)
			}
		}
		b := brokertest.Start(t, strings.Join(dirs, ","), nil)
		for id := range int32(4) {
			p, err := b.Replicas().Partition("a", id)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := p.Log(); (err != nil) != (id == 0 && !mounted) {
				t.Errorf("mounted %v: log of a-%d: %v", mounted, id, err)
			}
		}
		brokertest.Stop(t, b)
	}
}

func TestClusterIDAppliesOnlyToNewDirectories(t *testing.T) {
	t.Parallel()
	const first, second = "MkU3OEVBNTcwNTJENDM2Qk", "5L6g3nShT-eMCtK--X86sw"
	dir := t.TempDir()
	for _, id := range []string{first, first, "", second} {
		b, log := brokertest.StartLogged(t, broker.Options{ClusterID: id, Properties: map[string]string{"log.dirs": dir}})
		warned := strings.Contains(log, "configured="+id+" stored="+first)
		if b.ServedClusterID() != first || warned != (id == second) {
			t.Errorf("started with %q: cluster id %s, log:\n%s", id, b.ServedClusterID(), log)
		}
	}
}
