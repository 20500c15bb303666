// Package tiertest fills stores of remote segments for tests, and reads those that real Kafka has filled.
package tiertest

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/objects"
	"tidemark/record"
	"tidemark/vfs"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Upload copies all segments of a partition directory but the last to a store, as broker 1 would, and returns them in
// state CopyFinished. The directory stays as it is.
//
// It takes the files as they are, also corrupt ones. A missing index is empty, and a missing snapshot has no producers.
// Without partition.metadata the topic id is made from the name, and without leader epochs all is of epoch 0.
func Upload(t testing.TB, fsys vfs.FS, folder string, store *objects.Store) []tier.Segment {
	t.Helper()
	var segments []tier.Segment
	bases := Bases(t, fsys, folder)
	for i := 1; i < len(bases); i++ {
		segments = append(segments, UploadOne(t, fsys, folder, store, bases[i-1], bases[i]))
	}
	return segments
}

// UploadOne is [Upload] for the segment at base, which ends before the offset next.
func UploadOne(t testing.TB, fsys vfs.FS, folder string, store *objects.Store, base, next int64) tier.Segment {
	t.Helper()
	open := func(suffix string) *io.SectionReader {
		f, err := fsys.Open(filepath.Join(folder, layout.FileName(base, suffix)))
		if errors.Is(err, fs.ErrNotExist) {
			return Section(nil)
		}
		must(t, err)
		info, err := f.Stat()
		must(t, err)
		return io.NewSectionReader(f, 0, info.Size())
	}
	src := objects.Source{Log: open(layout.Log), OffsetIndex: open(layout.OffsetIndex),
		TimeIndex: open(layout.TimeIndex), TxnIndex: open(layout.TxnIndex)}
	defer closeAll(t, src.Log, src.OffsetIndex, src.TimeIndex, src.TxnIndex)
	var err error
	if index, err := vfs.ReadFile(fsys, filepath.Join(folder, layout.KeyIndexName(base))); err == nil {
		src.KeyIndex = Section(index)
	}
	src.Snapshot, err = vfs.ReadFile(fsys, filepath.Join(folder, layout.FileName(next, layout.Snapshot)))
	if errors.Is(err, fs.ErrNotExist) {
		src.Snapshot, err = producerstate.EncodeSnapshot(nil), nil
	}
	must(t, err)

	info, err := fsys.Stat(filepath.Join(folder, layout.FileName(base, layout.Log)))
	must(t, err)
	seg := tier.Segment{Partition: PartitionOf(t, fsys, folder), StartOffset: base, EndOffset: next - 1,
		SizeBytes: int32(info.Size()), MaxTimestamp: -1, NoAborts: src.TxnIndex.Size() == 0, BrokerID: 1,
		EventTimestamp: info.ModTime().UnixMilli()}
	_, err = rand.Read(seg.ID[:])
	must(t, err)
	for batches := record.NewScanner(src.Log, 0, info.Size()); batches.Next(); {
		seg.MaxTimestamp = max(seg.MaxTimestamp, batches.Header().MaxTimestamp)
	}
	if seg.MaxTimestamp < 0 {
		seg.MaxTimestamp = info.ModTime().UnixMilli()
	}
	src.Epochs, seg.Epochs = epochsOf(t, fsys, folder, base, next)
	seg.Custom, err = store.Upload(t.Context(), seg, src)
	must(t, err)
	seg.State = tier.CopyFinished
	return seg
}

// Section returns bytes as a file of an [objects.Source].
func Section(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

func closeAll(t testing.TB, sections ...*io.SectionReader) {
	t.Helper()
	for _, section := range sections {
		outer, _, _ := section.Outer()
		if f, ok := outer.(io.Closer); ok {
			must(t, f.Close())
		}
	}
}

// epochsOf returns the text of the epochs before next, and the epochs of the offsets [base, next).
func epochsOf(t testing.TB, fsys vfs.FS, folder string, base, next int64) ([]byte, []checkpoint.EpochEntry) {
	t.Helper()
	file, err := checkpoint.OpenLeaderEpochs(fsys, filepath.Join(folder, layout.LeaderEpochFile))
	must(t, err)
	all := slices.DeleteFunc(slices.Clone(file.Entries()), func(e checkpoint.EpochEntry) bool {
		return e.StartOffset >= next
	})
	if len(all) == 0 {
		all = []checkpoint.EpochEntry{{}}
	}
	var own []checkpoint.EpochEntry
	for _, e := range all {
		if e.StartOffset <= base {
			own, e.StartOffset = nil, base
		}
		own = append(own, e)
	}
	return checkpoint.FormatEpochs(all), own
}

// PartitionOf returns the name under which [Upload] stores the segments of a directory.
func PartitionOf(t testing.TB, fsys vfs.FS, folder string) tier.PartitionID {
	t.Helper()
	name, _ := layout.PartitionDirAt(folder)
	id, err := checkpoint.ReadPartitionMetadata(fsys, filepath.Join(folder, layout.PartitionMetadataFile))
	if errors.Is(err, fs.ErrNotExist) {
		sum := sha256.Sum256([]byte(name.Topic))
		id, err = kafka.UUID(sum[:]), nil
	}
	must(t, err)
	return tier.PartitionID{Topic: name.Topic, TopicID: id, Partition: name.Partition}
}

// Bases returns the base offsets of the segments in a directory, in order.
func Bases(t testing.TB, fsys vfs.FS, folder string) (bases []int64) {
	t.Helper()
	entries, err := fsys.ReadDir(folder)
	must(t, err)
	for _, e := range entries {
		if base, suffix, ok := layout.ParseFile(e.Name()); ok && suffix == layout.Log {
			bases = append(bases, base)
		}
	}
	return bases
}

// DropLocal removes the files of the segments that begin before an offset from a closed log, as local retention does.
func DropLocal(t testing.TB, fsys vfs.FS, folder string, before int64) {
	t.Helper()
	entries, err := fsys.ReadDir(folder)
	must(t, err)
	for _, e := range entries {
		base, _, ok := layout.ParseFile(e.Name())
		if !ok {
			base, _, ok = layout.ParseOwnFile(e.Name())
		}
		if ok && base < before {
			must(t, fsys.Remove(filepath.Join(folder, e.Name())))
		}
	}
}
