package objects_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

var suffixes = []string{layout.Log, layout.OffsetIndex, layout.TimeIndex, layout.Snapshot, objects.LeaderEpochs,
	layout.TxnIndex}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("want an error with %q, got: %v", part, err)
		}
	}
}

func newBucket(t testing.TB) bucket.Store {
	fsys := vfs.NewMem()
	must.Succeed(t, fsys.MkdirAll("/shelf", 0o755))
	return bucket.FileStore(fsys, "/shelf")
}

func get(t testing.TB, b bucket.Store, key string) []byte {
	t.Helper()
	body, err := b.Get(t.Context(), key, 0, bucket.ToEnd)
	must.Succeed(t, err)
	defer body.Close()
	content, err := io.ReadAll(body)
	must.Succeed(t, err)
	return content
}

func put(t testing.TB, b bucket.Store, key string, content []byte) {
	t.Helper()
	_, err := b.Put(t.Context(), key, bytes.NewReader(content), int64(len(content)))
	must.Succeed(t, err)
}

// sample is a segment with its files, by suffix.
type sample struct {
	tier.Segment
	files map[string][]byte
}

// newSample makes up files of the given sizes, in the order of suffixes. Some stretches compress, and some do not.
func newSample(t testing.TB, sizes ...int) *sample {
	s := &sample{files: make(map[string][]byte), Segment: tier.Segment{StartOffset: 100, EndOffset: 199,
		Partition: tier.PartitionID{Topic: "my-topic", TopicID: kafka.UUID{0xfb, 0xef, 0xbe}, Partition: 3},
		SizeBytes: int32(sizes[0]), MaxTimestamp: 1_700_000_000_000, BrokerID: 2, EventTimestamp: 1_700_000_001_000,
		Epochs: []checkpoint.EpochEntry{{Epoch: 9, StartOffset: 100}, {Epoch: 10, StartOffset: 150}}}}
	_, err := rand.Read(s.ID[:])
	must.Succeed(t, err)
	for i, size := range sizes {
		file := make([]byte, size)
		_, err := mathrand.NewChaCha8([32]byte{byte(i)}).Read(file)
		must.Succeed(t, err)
		for at := 0; at < size; at += 7000 {
			clear(file[at:min(at+4000, size)])
		}
		s.files[suffixes[i]] = file
	}
	s.NoAborts = len(s.files[layout.TxnIndex]) == 0
	return s
}

func (s *sample) source() objects.Source {
	section := func(suffix string) *io.SectionReader { return tiertest.Section(s.files[suffix]) }
	return objects.Source{Log: section(layout.Log), OffsetIndex: section(layout.OffsetIndex),
		TimeIndex: section(layout.TimeIndex), TxnIndex: section(layout.TxnIndex), Snapshot: s.files[layout.Snapshot],
		Epochs: s.files[objects.LeaderEpochs], KeyIndex: section(layout.KeyIndex)}
}

func (s *sample) upload(t testing.TB, store *objects.Store) *sample {
	t.Helper()
	var err error
	s.Custom, err = store.Upload(t.Context(), s.Segment, s.source())
	must.Succeed(t, err)
	s.State = tier.CopyFinished
	return s
}

// check reads all files, and returns the first error or difference.
func (s *sample) check(ctx context.Context, store *objects.Store) error {
	for _, suffix := range suffixes {
		got, err := store.ReadFile(ctx, s.Segment, suffix)
		if err != nil {
			return err
		}
		if !bytes.Equal(got, s.files[suffix]) {
			return fmt.Errorf("%s: the %d bytes differ from the %d that were uploaded", suffix, len(got),
				len(s.files[suffix]))
		}
	}
	return nil
}

const chunkBytes = 4096

// shapes are the sizes of files that the layouts treat differently.
var shapes = [][]int{
	{0, 0, 0, 10, 8},
	{70, 0, 12, 10, 8},
	{chunkBytes, 8, 12, 10, 8, 34},
	{chunkBytes + 1, 8, 12, 0, 0, 34},
	{3 * chunkBytes, 80, 120, 56, 16},
	{100_000, 120_000, 180_000, 4610, 16, 3400},
	{5000, 0, 0, 300_000, 0, 34},
}
