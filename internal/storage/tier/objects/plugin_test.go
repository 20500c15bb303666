//go:build oracle

package objects_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

func TestPluginReadsWhatTidemarkWrites(t *testing.T) {
	type read struct {
		*sample
		what, dir string
		from      int
	}
	var (
		reads    []read
		commands []string
		settings tier.Settings
	)
	root := t.TempDir()
	pairs := map[string]tier.KeyPair{"first": tiertest.KeyPair(t, "first"), "second": tiertest.KeyPair(t, "second")}
	for _, l := range tiertest.Layouts {
		// The chunks differ so much that their sizes take one, two and three bytes.
		for chunk, shapes := range map[int32][][]int{chunkBytes: shapes, 100: {{20_000}}, 1 << 18: {{70}, {600_000}}} {
			settings = l.Settings(t, chunk)
			settings.KeyPrefix, settings.KeyPairs = "some/where-", pairs
			if l == tiertest.Both {
				settings.EncryptWith, settings.CustomFields = "second", []string{"OBJECT_KEY", "REMOTE_SIZE", "OBJECT_PREFIX"}
			}
			store := tiertest.Open(t, bucket.FileStore(vfs.OS(), root), settings)
			for _, sizes := range shapes {
				s := newSample(t, sizes...).withKeyIndex(sizes[0] / 100)
				if sizes[0] > int(chunk) {
					clear(s.files[layout.Log][:chunk])
				}
				s.upload(t, store)
				for _, from := range []int{0, sizes[0] * 2 / 3} {
					r := read{s, fmt.Sprint(l, " ", chunk, sizes, " from ", from), t.TempDir(), from}
					reads = append(reads, r)
					commands = append(commands, fmt.Sprintf("%s\t%s\t%d\t%s\t%d\t%d\t%s\t%d\t%s", s.Partition.Topic,
						s.Partition.TopicID, s.Partition.Partition, s.ID, s.StartOffset, s.SizeBytes,
						base64.StdEncoding.EncodeToString(s.Custom), from, r.dir))
				}
			}
		}
	}
	k := oracle.Get(t, oracle.Version)
	properties := k.AivenStorage(t, root)
	maps.Copy(properties, tiertest.Properties(settings))
	for i, answer := range k.AivenPlugin(t, properties, commands) {
		r := reads[i]
		if answer != "ok" {
			t.Errorf("%s: %s", r.what, answer)
			continue
		}
		for name, want := range map[string][]byte{"LOG": r.files[layout.Log][r.from:], "OFFSET": r.files[layout.OffsetIndex],
			"TIMESTAMP": r.files[layout.TimeIndex], "PRODUCER_SNAPSHOT": r.files[layout.Snapshot],
			"LEADER_EPOCH": r.files[objects.LeaderEpochs], "TRANSACTION": r.files[layout.TxnIndex]} {
			got, err := os.ReadFile(filepath.Join(r.dir, name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) || !bytes.Equal(got, want) {
				t.Errorf("%s: %s has %d bytes that differ from the %d uploaded; %v", r.what, name, len(got), len(want), err)
			}
		}
	}
}
