package compaction

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/recording"
	"tidemark/vfs"
)

// compaction holds Kafka's files of one partition, and the cleaner's checkpoint, before and after a compaction.
type compaction struct{ Before, After recording.Directory }

// kafkaDirectories lets Kafka append steps to the topic and compact it. It returns copies of the log directory.
func (s *subject) kafkaDirectories(t *testing.T, rec *recording.Recording, kafka *side, steps []step) (
	before, after string) {
	input := fmt.Append(nil, brokerSettings, s.topicConfigs())
	for _, one := range steps {
		input = one.appendTo(input)
	}
	abbreviate, expand := abbreviations(steps)
	files := recording.Value(t, rec, "files "+recording.Digest(input), func() (c compaction) {
		for _, one := range steps {
			send(t, kafka.conn, s.topic, one)
		}
		time.Sleep(2 * time.Millisecond) // lets the delete horizons of the previous round pass
		c.Before = s.readFiles(t, kafka.node.Dir())
		setConfigs(t, kafka.Client, s.topic, "cleanup.policy", "compact")
		waitCompacted(t, kafka.node.Dir(), s.topic)
		setConfigs(t, kafka.Client, s.topic, "cleanup.policy", "delete")
		c.After = s.readFiles(t, kafka.node.Dir())
		c.replace(abbreviate)
		return c
	})
	files.replace(expand)
	before, after = t.TempDir(), t.TempDir()
	files.Before.Restore(t, vfs.OS(), before)
	files.After.Restore(t, vfs.OS(), after)
	return before, after
}

func (s *subject) readFiles(t *testing.T, dir string) recording.Directory {
	t.Helper()
	folder, files := s.topic+"-0", recording.Directory{recording.ReadFile(t, dir, checkpoint.CleanerOffsetFile)}
	for _, name := range filesOf(t, filepath.Join(dir, folder)) {
		if !strings.HasSuffix(name, segment.DeletedSuffix) {
			files = append(files, recording.ReadFile(t, dir, filepath.Join(folder, name)))
		}
	}
	return files
}

// abbreviations keep megabytes of random keys out of the recording. Where a file contains the unchanged records of a
// large batch that the test has sent, the recording has only the number of the step.
func abbreviations(steps []step) (abbreviate, expand *strings.Replacer) {
	const headerSize, large = 61, 2000
	var forward, backward []string
	for i, one := range steps {
		if len(one.batch) > large {
			records, name := string(one.batch[headerSize:]), fmt.Sprintf("[records of step %d]", i)
			forward, backward = append(forward, records, name), append(backward, name, records)
		}
	}
	return strings.NewReplacer(forward...), strings.NewReplacer(backward...)
}

func (c compaction) replace(r *strings.Replacer) {
	for _, files := range []recording.Directory{c.Before, c.After} {
		for i := range files {
			files[i].Data = []byte(r.Replace(string(files[i].Data)))
		}
	}
}
