package mount_test

import (
	"crypto/rand"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/mount"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

// dirBuckets lets the directory /NAME stand for the bucket NAME.
func dirBuckets(fsys vfs.FS, s tier.Settings) (bucket.Store, error) {
	if s.Root == "" {
		s.Root = "/" + s.S3.Bucket
	}
	return bucket.FileStore(fsys, s.Root), nil
}

func openShelf(t *testing.T, fsys vfs.FS, prefix string) *objects.Store {
	must.Succeed(t, fsys.MkdirAll("/shelf", 0o755))
	return tiertest.Open(t, bucket.FileStore(fsys, "/shelf"), tier.Settings{KeyPrefix: prefix, ChunkBytes: 1 << 10})
}

func TestAddresses(t *testing.T) {
	fsys := vfs.NewMem()
	oldID, newID := kafka.UUID{0xfb, 0xef, 0xbe, 15: 1}, kafka.UUID{9}
	put := func(prefix, topic string, id kafka.UUID, partition int32, ms int64) {
		epochs := []checkpoint.EpochEntry{{}}
		s := tier.Segment{Partition: tier.PartitionID{Topic: topic, TopicID: id, Partition: partition}, SizeBytes: 1,
			Epochs: epochs, EventTimestamp: ms}
		_, _ = rand.Read(s.ID[:])
		_, err := openShelf(t, fsys, prefix).Upload(t.Context(), s,
			objects.Source{Log: tiertest.Section([]byte{0}), Epochs: checkpoint.FormatEpochs(epochs)})
		must.Succeed(t, err)
	}
	put("a/", "orders", oldID, 0, 1)
	put("a/", "orders", newID, 0, 2)
	put("a/", "orders", newID, 1, 2)
	put("a/", "orders-1", kafka.UUID{3}, 7, 2)
	put("b/x-", "tidemark", kafka.UUID{4}, 0, 2)
	old, now := "orders-"+oldID.String(), "orders-"+newID.String()
	inA := tier.Settings{KeyPrefix: "a/", S3: tier.S3{Bucket: "shelf"}}

	for _, c := range []struct {
		address    string
		configured tier.Settings
		want       string
	}{
		{"s3://shelf/a/", tier.Settings{}, "s3://shelf/a: orders-0 orders-1 " + old + "-0 orders-1-7"},
		{"s3://shelf", inA, "s3://shelf: orders-0 orders-1 " + old + "-0 orders-1-7"},
		{"s3://shelf/a/orders", inA, "s3://shelf/a: orders-0 orders-1"},
		{"s3://shelf/orders-0", inA, "s3://shelf: orders-0"},
		{"s3://shelf/a/orders-0", tier.Settings{}, "s3://shelf/a: orders-0"},
		{"s3://shelf/a/orders-1", tier.Settings{}, "s3://shelf/a: orders-1-7"},
		{"s3://shelf/a/orders/1", tier.Settings{}, "s3://shelf/a: orders-1"},
		{"s3://shelf/a/" + now + "/1/", tier.Settings{}, "s3://shelf/a: orders-1"},
		{"s3://shelf/a/" + old, tier.Settings{}, "s3://shelf/a: " + old + "-0"},
		{"s3://shelf/a/" + old + "-0", tier.Settings{}, "s3://shelf/a: " + old + "-0"},
		{"s3://shelf/b/x-", inA, "s3://shelf/b/x-: tidemark-0"},
		{"s3://shelf/b/x-/tidemark-0", tier.Settings{}, "s3://shelf/b/x-: tidemark-0"},
		{"s3://shelf/b/x-tidemark-" + kafka.UUID{4}.String() + "/0", tier.Settings{KeyPrefix: "b/x-"},
			"s3://shelf/b/x-: tidemark-0"},
		{"/shelf/a/" + now + "/0", tier.Settings{}, "/shelf/a: orders-0"},
		{"/shelf/a/orders", tier.Settings{}, "/shelf/a: orders-0 orders-1"},
		{"/shelf", tier.Settings{Root: "/shelf", KeyPrefix: "b/x-"}, "/shelf: tidemark-0"},
		{"/shelf/tidemark-0", tier.Settings{Root: "/shelf", KeyPrefix: "b/x-"}, "/shelf: tidemark-0"},
		{"/shelf/b", tier.Settings{Root: "/shelf", KeyPrefix: "b/x-"}, "/shelf/b: tidemark-0"},
		{"s3://shelf/a/nothing", tier.Settings{}, "run: tidemark log ls s3://shelf/a"},
		{"s3://shelf/a/order", inA, "run: tidemark log ls s3://shelf/a"},
		{"s3://shelf", tier.Settings{}, "with its key.prefix"},
		{"gs://shelf/a", tier.Settings{}, "write the address as"},
		{"https://key:secret@host/shelf/a", inA, "write the address as"},
		{"s3://key:secret@shelf/a", tier.Settings{}, "write the address as"},
	} {
		if !mount.IsBucket(fsys, c.address, c.configured) {
			t.Errorf("%s is no bucket", c.address)
		}
		p, err := mount.Locate(t.Context(), fsys, c.address, c.configured, dirBuckets)
		if err != nil {
			if !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %v, want %s", c.address, err, c.want)
			}
			continue
		}
		entries, err := p.Partitions(t.Context(), mount.Filter{}, func(catalog.Topic) {})
		p.Store.Close()
		got := p.Dir + ":"
		for _, e := range entries {
			got += " " + e.Name.String()
		}
		if got != c.want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", c.address, got, err, c.want)
		}
	}

	lookalike := "/data/t-AAAAAAAAAAAAAAAAAAAA-1/00000000000000000000.log"
	must.Succeed(t, fsys.MkdirAll(lookalike[:strings.LastIndex(lookalike, "/")], 0o755))
	must.Succeed(t, vfs.ReplaceFile(fsys, lookalike, nil))
	for _, path := range []string{"/data", "/data/t-AAAAAAAAAAAAAAAAAAAA-1", lookalike, "/data/missing", "/"} {
		if mount.IsBucket(fsys, path, tier.Settings{}) {
			t.Errorf("%s counts as a bucket", path)
		}
	}
}
