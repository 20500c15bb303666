package rescue

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/vfs"
)

func TestDryRunsAndRejectionsChangeNothing(t *testing.T) {
	n := newSmallNode(t, "/a", "/b")
	restore, renumber := undelete(UndeleteOptions{}), adopt(AdoptOptions{NodeID: new(int32(7))})
	for _, run := range []tool{restore, renumber, cutEve, asOf(AsOfOptions{TimeMs: n.timeMs, To: "/copy"})} {
		all, o := disk{fs: n.fs, dirs: []string{"/"}}, n.options(t)
		before := all.sums(t)
		o.Apply = false
		if s, err := run(n.disk, o); err != nil || s.Actions == 0 {
			t.Fatalf("dry run: %+v, %v", s, err)
		}
		same(t, "files after a dry run", before, all.sums(t))
		lock, err := n.fs.Lock("/b/.lock")
		check(t, err)
		n.refuses(t, run, "stop the broker first")
		check(t, lock.Close())
	}
	for _, run := range []tool{restore, renumber} {
		disk{fs: n.fs, dirs: []string{"/a"}}.refuses(t, run, "has another log directory")
		disk{fs: n.fs, dirs: []string{"/b"}}.refuses(t, run, "holds the metadata log")
		disk{fs: n.fs, dirs: []string{"/a", "/a"}}.refuses(t, run, "specify only one")
	}
	n.refuses(t, undelete(UndeleteOptions{As: "../x"}), "--as")
	n.refuses(t, cut(CutOptions{Offsets: [][2]int64{{1, 1}}}), "needs one partition")
	n.refuses(t, asOf(AsOfOptions{TimeMs: n.timeMs, To: "/b/copy"}), "overlap")
	n.refuses(t, asOf(AsOfOptions{TimeMs: 1000, To: "/copy"}), "--current-topics")
	n.addBroker(t)
	n.refuses(t, restore, "belongs to a cluster")
	n.refuses(t, renumber, "--standalone")
}

func TestEditedNodeID(t *testing.T) {
	n, name := newSmallNode(t, "/a"), "/a/"+layout.MetaPropertiesFile
	m, err := checkpoint.ReadMetaProperties(n.fs, name)
	check(t, err)
	m.NodeID, n.node = 2, "2"
	check(t, checkpoint.WriteMetaProperties(n.fs, name, m, time.Now()))
	observer := n.clone()
	n.apply(t, adopt(AdoptOptions{NodeID: &m.NodeID}))
	same(t, "adopted", n.seen.of("orders"), n.view(t))

	m.DirectoryID[0]++
	check(t, checkpoint.WriteMetaProperties(observer.fs, name, m, time.Now()))
	observer.refuses(t, undelete(UndeleteOptions{}), "belongs to a cluster")
}

func TestTopicOfAClusterComesBackInACopy(t *testing.T) {
	n := newSmallNode(t, "/a")
	n.addBroker(t)
	n.warns(t, asOf(AsOfOptions{TimeMs: n.timeMs, To: "/copy", Wanted: func(s string) bool { return s == "lost" }}),
		"cluster")
	d := n.copiedTo("/copy")
	d.serve(t, startReadOnly, func(c *client) { same(t, "read-only", n.seen.of("lost"), c.view().of("lost")) })
	d.apply(t, adopt(AdoptOptions{ClusterID: otherCluster, Standalone: true}))
	got := d.view(t)
	same(t, "selected topic", n.seen.of("lost"), got.of("lost"))
	same(t, "other topic", "", got["orders id"])
}

func TestUndeleteRecreatedTopic(t *testing.T) {
	n := newSmallNode(t, "/a")
	var want view
	n.serve(t, startTidemark, func(c *client) {
		c.create("lost", 1)
		c.commit("billing", "lost", 0, c.produce("lost", 0, "new"))
		want = c.view()
	})
	n.warns(t, undelete(UndeleteOptions{}), "name-taken")
	twice := n.clone()
	n.apply(t, undelete(UndeleteOptions{As: "old"}))
	for key, value := range n.seen.of("lost") {
		want[strings.Replace(key, "lost", "old", 1)] = value
	}
	same(t, "both topics", want, n.view(t))

	twice.serve(t, startTidemark, func(c *client) { c.delete("lost") })
	twice.warns(t, undelete(UndeleteOptions{}), "ambiguous")
	twice.apply(t, undelete(UndeleteOptions{Wanted: func(_, text string) bool {
		id, _ := kafka.ParseUUID(text)
		return fmt.Sprintf("%x", id[:]) == n.seen["lost id"]
	}}))
	same(t, "first topic", n.seen, twice.view(t))
}

func TestUndeleteWithMissingParts(t *testing.T) {
	n := newSmallNode(t, "/a")
	d := n.clone()
	d.warns(t, adopt(AdoptOptions{NodeID: new(int32(0))}), "no-history")
	d.warns(t, undelete(UndeleteOptions{}), "no-history")
	d.node = "0"
	isConfig := func(key, _ string) bool { return strings.Contains(key, ".") }
	same(t, "without history", n.seen.without(isConfig), d.view(t).without(isConfig))

	for path := range n.sums(t) {
		if strings.HasPrefix(path, "/a/lost-1.") {
			check(t, n.fs.RemoveAll(filepath.Dir(path)))
		}
	}
	n.warns(t, asOf(AsOfOptions{TimeMs: n.timeMs, To: "/copy"}), "gone")
	same(t, "copy", n.seen, n.copiedTo("/copy").view(t))
	n.warns(t, undelete(UndeleteOptions{}), "gone")
	n.apply(t, undelete(UndeleteOptions{Partial: true}))
	same(t, "without the empty partition", n.seen, n.view(t))
}

func TestAsOfWithWrongClocks(t *testing.T) {
	d, moment := disk{vfs.NewMem(), []string{"/a"}, "1"}, int64(0)
	skewed := func(c *client, partition int32, by time.Duration) {
		r := newRecord("t", partition, "skewed")
		r.Timestamp = time.Now().Add(by)
		check(t, c.ProduceSync(t.Context(), r).FirstErr())
	}
	d.serve(t, startTidemark, func(c *client) {
		c.create("t", 4)
		skewed(c, 0, 50*time.Minute)
		c.produce("t", 0, "a", "b")
		x := c.begin("x")
		skewed(x.client, 1, 50*time.Minute)
		x.end(true)
		moment = mark()
		c.trim("t")
		x = c.begin("x")
		skewed(x.client, 2, -time.Hour)
		x.end(true)
	})
	d.serve(t, startTidemark, func(c *client) { skewed(c, 3, -time.Hour) })
	same(t, "warnings", []string{"out-of-order"}, d.apply(t, asOf(AsOfOptions{TimeMs: moment, To: "/strict"})))
	d.apply(t, asOf(AsOfOptions{TimeMs: moment, To: "/copy", KeepLate: true, KeepDeleted: true}))
	got := d.copiedTo("/copy").view(t)
	for key, want := range (view{"t 0 start": "0", "t 0 end": "3", "t 1 end": "2", "t 2 undecided": "0", "t 2 @0": "",
		"t 3 end": "0"}) {
		same(t, key, want, got[key])
	}
}

// goldenDisk returns a copy of a directory that Kafka wrote, with its first partition.
func goldenDisk(t *testing.T, name string) (disk, *partitionDir) {
	d := disk{fs: vfs.Overlay(vfs.OS()), dirs: []string{golden.Load(t, name).TreePath(t, golden.Dir0)}}
	found, err := layout.FindPartitionDirs(d.fs, d.dirs[0])
	check(t, err)
	return d, &partitionDir{PartitionDir: found[0].PartitionDir, path: found[0].Path}
}

func TestAsOfRejectsALinkIntoTheSource(t *testing.T) {
	root := t.TempDir()
	check(t, os.MkdirAll(root+"/a/t-0", 0o755))
	check(t, os.WriteFile(root+"/a/"+layout.RecoveryPointFile, nil, 0o644))
	check(t, os.Symlink(root+"/a/t-0", root+"/link"))
	disk{fs: vfs.OS(), dirs: []string{root + "/a"}}.refuses(t, asOf(AsOfOptions{To: root + "/link/copy"}), "overlap")
}

func TestAsOfReportsCompaction(t *testing.T) {
	n := newSmallNode(t, "/a")
	check(t, checkpoint.WriteOffsets(n.fs, "/a/"+checkpoint.CleanerOffsetFile,
		checkpoint.Offsets{{Topic: "__consumer_offsets"}: 3}))
	n.warns(t, asOf(AsOfOptions{TimeMs: n.timeMs, To: "/copy"}), "compacted")
}

func TestCutKafkasFormats(t *testing.T) {
	for _, name := range []string{"04-log-append-time", "05-codec-gzip", "05-codec-snappy", "05-codec-lz4",
		"06-idempotent", "06-transactions", "07-compacted", "11-legacy-v0", "11-legacy-v1", "11-legacy-mixed", "12-shapes"} {
		t.Run(name, func(t *testing.T) {
			d, f := goldenDisk(t, name)
			d.dirs = []string{f.path}
			which := CutOptions{NoBroker: true}
			read := func(choose bool) map[int64]string {
				kept := map[int64]string{}
				p := &planRunner{Options: d.options(t), ctx: t.Context()}
				check(t, p.eachRecord(f, func(h record.Header, r *record.Record) {
					if choose && !h.IsControl() && r.Offset%7 < 4 {
						which.Offsets = append(which.Offsets, [2]int64{r.Offset, r.Offset})
					} else {
						kept[r.Offset] = fmt.Sprintf("%v %d %d %q %q %d %q", h.Codec(), h.ProducerID, r.Timestamp, r.Key,
							r.Value, r.ValueSize, r.Headers)
					}
				}))
				return kept
			}
			want := read(true)
			d.apply(t, cut(which))
			same(t, "records", want, read(false))
			d.verify(t)
		})
	}
}

func TestRejectionsLeaveNoLockFile(t *testing.T) {
	n := newSmallNode(t, "/a", "/b")
	check(t, n.fs.Remove("/a/"+layout.LockFile))
	for _, run := range []tool{undelete(UndeleteOptions{}), adopt(AdoptOptions{NodeID: new(int32(7))})} {
		disk{fs: n.fs, dirs: []string{"/a"}}.refuses(t, run, "has another log directory")
	}
	lock, err := n.fs.Lock("/b/" + layout.LockFile)
	check(t, err)
	n.refuses(t, cutEve, "stop the broker first")
	check(t, lock.Close())
}

func TestUndeleteRejectsAShortMetadataLogAtOnce(t *testing.T) {
	n := newSmallNode(t, "/a")
	stored, err := metalog.ReadOffline(n.fs, "/a")
	check(t, err)
	check(t, stored.Snapshot(time.Now()))
	check(t, vfs.WriteFileAtomic(n.fs, "/a/"+layout.MetadataDir+"/"+layout.FileName(0, layout.Log), nil))
	n.refuses(t, undelete(UndeleteOptions{}), "but its snapshot at")
}

// A broker that missed a deletion has the directory and the checkpoint entries of the earlier topic.
func TestStandaloneDoesNotServeAnEarlierTopic(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) {
		c.create("orders", 2)
		c.produce("orders", 0, "a", "b", "c")
		c.trim("orders")
	})
	check(t, checkpoint.WritePartitionMetadata(d.fs, "/a/orders-0/"+layout.PartitionMetadataFile, kafka.UUID{7}))
	d.addBroker(t)
	d.apply(t, adopt(AdoptOptions{ClusterID: otherCluster, Standalone: true}))
	got := d.view(t)
	same(t, "range", []string{"0", "0"}, []string{got["orders 0 start"], got["orders 0 end"]})
}

func TestRepairGivesNoIDToAnEarlierTopic(t *testing.T) {
	n, _ := newRecreatedNode(t, "/a")
	old := n.partitionDirs(t, func(f *partitionDir) bool { return f.State == layout.Deleted })[0]
	stray := strings.Replace(old.path, "-delete", "-stray", 1)
	check(t, n.fs.Rename(old.path, stray))
	old.path = stray
	check(t, vfs.WriteFileAtomic(n.fs, old.file(layout.PartitionMetadataFile), []byte("damaged")))
	targets, err := target.Resolve(n.fs, []string{old.path})
	check(t, err)
	o := repair.Options{Settings: n.options(t).Settings, Apply: true}
	_, err = repair.Run(t.Context(), n.fs, targets, o)
	check(t, err)
	if id, err := checkpoint.ReadPartitionMetadata(n.fs, old.file(layout.PartitionMetadataFile)); err == nil {
		t.Errorf("the stray directory got the id %x", id)
	}
}
