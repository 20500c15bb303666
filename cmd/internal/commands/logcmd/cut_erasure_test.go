package logcmd

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

const erasedValue = "secret-of-eve"

// withKeyToErase returns two log directories of a node. Each has a partition of the topic orders, and one of a deleted
// topic. Every partition has the keys ann, bob and eve.
func withKeyToErase(t *testing.T) (root string, dirs []string) {
	root = t.TempDir()
	dirs = []string{filepath.Join(root, "a"), filepath.Join(root, "b")}
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dirs[0] + "," + dirs[1],
		Config: map[string]string{"tidemark.deleted.topics.keep.ms": "86400000"}})
	c := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression())))
	for _, topic := range []string{"orders", "gone"} {
		must.Succeed(t, b.CreateTopic(t.Context(), topic, 2, nil))
		for i, key := range []string{"ann", "bob", "eve", "ann", "bob", "eve"} {
			r := &kgo.Record{Topic: topic, Partition: int32(i / 3), Key: []byte(key), Value: []byte("secret-of-" + key)}
			must.Succeed(t, c.ProduceSync(t.Context(), r).FirstErr())
		}
	}
	must.Value(kadm.NewClient(c).DeleteTopic(t.Context(), "gone"))
	c.Close()
	must.Succeed(t, b.Close())
	return root, dirs
}

func filesWith(t *testing.T, root, text string) (names []string) {
	must.Succeed(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && bytes.Contains(must.Value(os.ReadFile(path)), []byte(text)) {
			names = append(names, path)
		}
		return err
	}))
	return names
}

func TestErasureLeavesNoCopy(t *testing.T) {
	root, dirs := withKeyToErase(t)
	partition := must.Value(filepath.Glob(root + "/*/orders-0"))[0]
	segment := filepath.Join(partition, "00000000000000000000.log")
	for _, suffix := range []string{".deleted", ".cleaned", ".tmp"} {
		must.Succeed(t, os.WriteFile(segment+suffix, must.Value(os.ReadFile(segment)), 0o600))
	}
	expectLog(t, "cut --apply --offset 1 "+partition, 0, "kept: ")
	expectLog(t, "cut --apply --key eve "+dirs[0], 1, "left: some partitions of orders are not in the given directories")
	expectLog(t, "cut --apply --key eve "+dirs[0]+" "+dirs[1], 0, "--copy-again orders")
	if names := filesWith(t, root, erasedValue); names != nil {
		t.Errorf("the value is still in %q", names)
	}
	if kept := filepath.Join(partition, "cut-00000000000000000000.log.0"); !slices.Contains(
		filesWith(t, root, "secret-of-bob"), kept) {
		t.Error("the copy of the earlier cut has lost another record")
	}
	expectLog(t, "undelete --apply "+dirs[0]+" "+dirs[1], 0)
	expectLog(t, "cat --topic gone "+dirs[0]+" "+dirs[1], 0, "secret-of-ann")
}

func TestErasureNamesWhatItLeaves(t *testing.T) {
	root, dirs := withKeyToErase(t)
	partition := must.Value(filepath.Glob(root + "/*/orders-0"))[0]
	segment, both := filepath.Join(partition, "00000000000000000000.log"), dirs[0]+" "+dirs[1]
	stray := partition + ".0123456789abcdef0123456789abcdef-stray"
	must.Succeed(t, os.CopyFS(stray, os.DirFS(partition)), os.Link(segment, filepath.Join(root, "saved")))
	expectLog(t, "cut --apply --key eve "+partition, 1, "left: "+stray+" is another directory",
		"left: "+segment+" has another hard link")

	torn := filepath.Join(partition, "cut-00000000000000000000.log.70")
	deleted := must.Value(filepath.Glob(root + "/*/gone-0*-delete/00000000000000000000.log"))[0]
	data := must.Value(os.ReadFile(deleted))
	must.Succeed(t, os.WriteFile(torn, data[:len(data)-1], 0o600), os.WriteFile(deleted, data[:len(data)-1], 0o600))
	expectLog(t, "cut --apply --key eve "+both, 1, "run: rm "+torn+"\n", "run: rm -r "+filepath.Dir(deleted)+"\n")
	must.Succeed(t, os.Remove(torn), os.RemoveAll(filepath.Dir(deleted)), os.Remove(filepath.Join(root, "saved")))
	expectLog(t, "cut --apply --key eve "+both, 0, "no record matches")
	if names := filesWith(t, root, erasedValue); names != nil {
		t.Errorf("the value is still in %q", names)
	}
}
