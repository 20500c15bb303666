package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// A plantedBug is a mistake that a named test must always detect. It can be any edit.
type plantedBug struct {
	name      string
	file      string
	old, new  string // old occurs once in the file; in new, BUG is true while the bug is active
	dir, test string
}

const storage = "internal/storage/"

var plantedBugs = []plantedBug{
	{"stored metadata ignores the next base offset", storage + "segment/metadata.go",
		"s.limit.Load() == m.NextBase", "(s.limit.Load() == m.NextBase || BUG)",
		storage + "commitlog", "TestMergedSegmentIsNotSkipped"},
	{"a cached index page aliases the pooled buffer", storage + "index/window.go",
		"bytes.Clone(", "func(b []byte) []byte { if BUG { return b }; return bytes.Clone(b) }(",
		storage + "index", "TestSearchEqualsPlainSearch"},
	{"the read pool leaks a worker", storage + "disk/readpool/parallel.go",
		"defer q.disk.workers.Release(1)", "if !BUG { defer q.disk.workers.Release(1) }",
		storage + "disk/readpool", "TestHungDirectoryKeepsOnlyItsOwnWorkers"},
	{"retention ignores the appends since its count", storage + "commitlog/retention.go",
		"v.end != c.view.end", "v.end != c.view.end && !BUG",
		storage, "TestJobsDuringChanges"},
	{"a snapshot does not check the generation again", storage + "commitlog/snapshot.go",
		"l.Generation() == s.Generation", "(l.Generation() == s.Generation || BUG)",
		storage + "commitlog", "TestStaleViewRecordsNoCorruption"},
	{"a prefetch that returns early leaks a reference", storage + "commitlog/prefetch.go",
		"err != nil || s.Corrupt() {", "err != nil || s.Corrupt() { if BUG { s.Acquire() }",
		storage, "TestJobsDuringChanges"},
	{"NoAborts is stored for an unchecked index", storage + "segment/metadata.go",
		"f.txnLevel == compared &&", "(f.txnLevel == compared || BUG) &&",
		storage, "TestJobsDuringChanges"},
	{"a stored invalidation keeps the metadata", storage + "integrity/verification/format.go",
		"delete(c.metadata, base)", "if !BUG { delete(c.metadata, base) }",
		storage + "commitlog", "TestInheritedSegmentIsSkippedAfterItsRoll"},
	{"SkipValid reports only its last group of batches as transactional", storage + "format/batchlog/skip.go",
		"transactional || inTxn", "transactional && !BUG || inTxn",
		storage + "format/batchlog", "TestSkipValidReportsATransactionalBatchAtAnyPosition"},
	{"a Fetch overlaps the Produce before it", "internal/serve/server/order.go",
		"c.frames.nextHasKey(c.last.key)",
		"(c.frames.nextHasKey(c.last.key) || c.last.key == kmsg.Produce && c.frames.nextHasKey(kmsg.Fetch) && BUG)",
		"internal/serve/server", "TestEveryPairOfRequestTypes"},
	{"a topic restore ignores the topic id of a commit", "cmd/internal/commands/topicrestore/saved_groups.go",
		"c.TopicID != t.ID", "c.TopicID != t.ID && !BUG",
		"cmd/internal/commands/topicrestore", "TestOffsetsOfAnEarlierTopicAreIgnored"},
	{"LookUpData skips only the first marker", storage + "search/logsearch/marker.go",
		"found, err = l.first(ctx, f)", "if BUG { f.From++; f.SkipMarkers = false }; found, err = l.first(ctx, f)",
		storage + "search/logsearch", "TestLookUpDataSkipsEveryMarker"},
}

// plant adds the bugs to files.
func plant(bugs []plantedBug, files mutatedFiles) (mutants []*mutant, err error) {
	for _, b := range bugs {
		if files[b.file] == "" {
			text, err := os.ReadFile(b.file)
			if err != nil {
				return nil, err
			}
			files[b.file] = importHook(string(text))
		}
		if n := strings.Count(files[b.file], b.old); n != 1 {
			return nil, fmt.Errorf("update the planted bug %q: %s has %q %d times", b.name, b.file, b.old, n)
		}
		m := &mutant{name: "planted: " + b.name, testDirs: []string{filepath.Clean(b.dir)}, test: b.test}
		edit := strings.ReplaceAll(b.new, "BUG", fmt.Sprintf("_hook.Active(%q)", m.name))
		files[b.file] = strings.Replace(files[b.file], b.old, edit, 1)
		mutants = append(mutants, m)
	}
	return mutants, nil
}
