package quorum

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Open fails if a corrupt snapshot holds records that the log no longer has.
func TestSnapshotThatIsNeeded(t *testing.T) {
	fsys := vfs.NewMem()
	c := newClock()
	o := testOptions(fsys, c)
	o.SegmentMs, o.SnapshotBytes, o.MaxRetentionBytes = 1, 1, 1
	q := mustOpen(t, o)
	start(t, q, -1)
	for _, topic := range []string{"a", "b"} {
		c.now = c.now.Add(time.Second)
		create(t, q, topic, 1)
		_, _, err := q.MaybeSnapshot()
		must.Succeed(t, err)
	}
	id := q.log.LatestSnapshot()
	mustClose(t, q)
	name := filepath.Join("/data", metadataDir, id.FileName())
	must.Succeed(t, vfs.WriteFileAtomic(fsys, name, make([]byte, 100)))
	if _, err := Open(testOptions(fsys, c)); !errors.As(err, new(*record.CorruptError)) {
		t.Errorf("opened with %v", err)
	}
	if _, err := fsys.Stat(name); err != nil {
		t.Errorf("the snapshot was set aside: %v", err)
	}
}

// Even without quorum-state, the log shows that a directory belongs to a quorum of several nodes.
func TestVotersOfALostState(t *testing.T) {
	fsys := vfs.NewMem()
	c := newClock()
	q := mustOpen(t, testOptions(fsys, c))
	change := record.LeaderChange{LeaderID: 1, Voters: []record.Voter{{ID: 1}, {ID: 2}, {ID: 3}}}
	must.Succeed(t, q.writer.WriteControl(change))
	mustClose(t, q)
	must.Succeed(t, vfs.WriteFileAtomic(fsys, filepath.Join("/data", metadataDir, layout.QuorumStateFile), nil))
	if _, err := Open(testOptions(fsys, c)); !errors.Is(err, ErrNotSoleVoter) {
		t.Errorf("opened with %v", err)
	}
}

// A corrupt bootstrap file is replaced by the copy in another log directory, so that a new cluster begins as it was
// formatted.
func TestBootstrapFromACopy(t *testing.T) {
	for _, copied := range []bool{true, false} {
		fsys := vfs.NewMem()
		c := newClock()
		o := testOptions(fsys, c)
		o.OtherDirs = []string{"/other"}
		must.Succeed(t, fsys.MkdirAll("/data", 0o755))
		must.Succeed(t, fsys.MkdirAll("/other", 0o755))
		must.Succeed(t, vfs.WriteFileAtomic(fsys, "/data/"+metalog.BootstrapFile, make([]byte, 50)))
		want := metadata.InitialLevel
		if copied {
			want = 25
			level := metadata.Record{Body: &metadata.FeatureLevelRecord{Name: metadata.MetadataVersionFeature,
				FeatureLevel: want}}
			must.Succeed(t, metalog.WriteBootstrapRecords(fsys, "/other", c.Now(), []metadata.Record{level}))
		}
		q := mustOpen(t, o)
		if got := q.Image().MetadataVersion(); got != want {
			t.Errorf("copy %v: metadata.version %d, want %d", copied, got, want)
		}
		if err := controller.CheckFeatures(q.Image()); err != nil {
			t.Error(err)
		}
		mustClose(t, q)
		image, err := metalog.ReadFile(fsys, "/data/"+metalog.BootstrapFile)
		if err != nil || image.MetadataVersion() != want {
			t.Errorf("copy %v: the file was not written again: %v", copied, err)
		}
	}
}

// Whichever header byte of the last but one batch is corrupt, Open must not drop the acknowledged batch after it.
func TestCorruptHeaderLosesNoTopic(t *testing.T) {
	for i := range record.HeaderSize {
		mem, c := vfs.NewMem(), newClock()
		q := mustOpen(t, testOptions(mem, c))
		start(t, q, -1)
		info, err := q.o.FS.Stat(logFile)
		if err != nil {
			t.Fatal(err)
		}
		create(t, q, "damaged", 1)
		create(t, q, "after", 1)
		mustClose(t, q)
		name := filepath.Join(q.log.Dir(), layout.FileName(0, layout.Log))
		data, err := vfs.ReadFile(mem, name)
		if err != nil {
			t.Fatal(err)
		}
		data[int(info.Size())+i] ^= 0x18
		if err := vfs.WriteFileAtomic(mem, name, data); err != nil {
			t.Fatal(err)
		}
		if q, err = Open(testOptions(mem, c)); err != nil {
			continue
		}
		if n := q.Image().NumTopics(); n != 2 {
			t.Errorf("byte %d: opened with %d of 2 topics", i, n)
		}
		mustClose(t, q)
	}
}
