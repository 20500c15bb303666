//go:build linux && (oracle || long)

package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

// shelf is a bucket in a directory, with plain objects in chunks of 4 MiB.
type shelf struct {
	*session
	dir, root string
	settings  map[string]string // of a broker that reads it
}

func (s *session) newShelf(dir string) *shelf {
	root := filepath.Join(dir, "shelf")
	s.check(os.Mkdir(root, 0o755))
	// A read that runs out of time is repeated, so on a busy machine the counts would depend on luck.
	patience := fmt.Sprint(ioTimeout.Milliseconds())
	return &shelf{s, dir, root, with(oracle.Get(s.b, oracle.Version).AivenStorage(s.b, root),
		"remote.log.manager.task.interval.ms", "30000", "log.retention.check.interval.ms", "300000",
		"remote.fetch.max.wait.ms", patience, "remote.list.offsets.request.timeout.ms", patience)}
}

// fill writes a log of one segment, and makes it the only segment of each partition of a new topic. To a broker these
// are different segments, but their objects are links to the same files.
func (s *shelf) fill(row shape, size int64, topic string, partitions int) *shapedLog {
	l, err := writeShaped(filepath.Join(s.dir, topic), row, size)
	s.check(err)
	file := func(suffix string) string { return filepath.Join(l.dir, layout.FileName(0, suffix)) }
	content := func(suffix string) *io.SectionReader {
		data, err := os.ReadFile(file(suffix))
		s.check(err)
		return tiertest.Section(data)
	}
	log, err := os.Open(file(layout.Log))
	s.check(err)
	defer log.Close()
	info, err := log.Stat()
	s.check(err)
	src := objects.Source{Log: io.NewSectionReader(log, 0, info.Size()), OffsetIndex: content(layout.OffsetIndex),
		TimeIndex: content(layout.TimeIndex)}
	store := tiertest.Open(s.b, &linking{bucket.FileStore(vfs.OS(), s.root), s.root,
		map[string]string{objects.LogSuffix: log.Name()}}, tier.Settings{})
	id := tier.PartitionID{Topic: topic, TopicID: s.randomID()}
	for id.Partition = range int32(partitions) {
		s.upload(store, tier.Segment{Partition: id, EndOffset: l.end - 1, MaxTimestamp: l.latest()}, src)
	}
	return l
}

var firstEpoch = []checkpoint.EpochEntry{{}}

// upload completes a segment of epoch 0 without producers, and copies it.
func (s *session) upload(store *objects.Store, seg tier.Segment, src objects.Source) tier.Segment {
	seg.ID, seg.SizeBytes, seg.NoAborts, seg.State = s.randomID(), int32(src.Log.Size()), true, tier.CopyFinished
	seg.BrokerID, seg.EventTimestamp = 1, seg.MaxTimestamp
	seg.Epochs = checkpoint.EpochsIn(firstEpoch, seg.StartOffset, seg.EndOffset+1)
	src.Snapshot, src.Epochs = producerstate.EncodeSnapshot(nil), checkpoint.FormatEpochs(firstEpoch)
	_, err := store.Upload(s.ctx, seg, src)
	s.check(err)
	return seg
}

func (s *session) randomID() (id kafka.UUID) {
	_, err := rand.Read(id[:])
	s.check(err)
	return id
}

// linking is a directory in which all logs are one file, and so are all indexes.
type linking struct {
	bucket.Store
	root  string
	files map[string]string // by suffix
}

func (l *linking) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	name, suffix := filepath.Join(l.root, key), filepath.Ext(key)
	if first, ok := l.files[suffix]; ok && suffix != objects.ManifestSuffix {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return 0, err
		}
		return size, os.Link(first, name)
	}
	l.files[suffix] = name
	return l.Store.Put(ctx, key, body, size)
}

// restore returns the directory of a node that has all topics of a bucket, and no local records.
func (s *session) restore(parent, address string, settings map[string]string) string {
	dir, err := os.MkdirTemp(parent, "node")
	s.check(err)
	var text bytes.Buffer
	for key, value := range settings {
		fmt.Fprintf(&text, "%s=%s\n", key, strings.ReplaceAll(value, `\`, `\\`))
	}
	config := dir + ".properties"
	s.check(os.WriteFile(config, text.Bytes(), 0o600))
	s.runTidemark("log", "restore", "--config", config, "--apply", "--old-cluster-is-gone", address, dir)
	return dir
}

// runTidemark runs a command that must succeed, and returns its output.
func (s *session) runTidemark(args ...string) string {
	r := proc.Run(s.b, "", proc.Tidemark(s.b), args...)
	if r.Exit != 0 {
		s.b.Fatalf("tidemark %s: status %d\n%s", strings.Join(args, " "), r.Exit, r.Stderr)
	}
	return r.Stdout
}
