package verify_test

import (
	"slices"
	"testing"

	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
)

// verdict says who must find that a log has lost records.
type verdict struct{ replica, soleReplica, verify bool }

var (
	intact = verdict{}
	lost   = verdict{replica: true, soleReplica: true, verify: true}
	// A replica without peers stays online, because no other replica could have more. Only the lost offsets fail.
	partlyLost = verdict{replica: true, verify: true}
	// The evidence is worth a report, but is no reason to keep a partition offline.
	suspected = verdict{verify: true}
)

const (
	recoveryPoints = checkpoint.RecoveryPointFile
	highWatermarks = checkpoint.HighWatermarkFile
	startOffsets   = checkpoint.LogStartOffsetFile
	cleanerOffsets = checkpoint.CleanerOffsetFile
)

var (
	compacted = withConfig("cleanup.policy", "compact")
	tiered    = withConfig("remote.storage.enable", "true")
	untiered  = withConfig("remote.log.delete.on.disable", "true")
)

// Each case starts with a directory that Kafka closed cleanly. Its log t-a-0 has the segments 0 and 62, and ends at 64.
var lossCases = []struct {
	name  string
	want  verdict
	steps steps
}{
	{"Kafka/unchanged", intact, nil},
	{"Kafka/killed", intact, steps{killed}},
	{"Kafka/no directory", lost, steps{withoutDir}},
	{"Kafka/no segments", lost, steps{without(0, 62)}},
	{"Kafka/no first segment", partlyLost, steps{without(0)}},
	{"Kafka/no last segment", partlyLost, steps{without(62)}},
	{"Kafka/no uncommitted last segment", partlyLost, steps{entry(highWatermarks, 62), without(62)}},
	{"Kafka/only a snapshot shows the end", partlyLost, steps{unlisted(recoveryPoints), entry(highWatermarks, 0),
		without(62)}},
	// A replica loses nothing by fetching again. Verify reports the snapshot as a leftover.
	{"Kafka/snapshot contradicts the recovery point", verdict{replica: true}, steps{entry(recoveryPoints, 62),
		entry(highWatermarks, 62), without(62)}},

	{"gap/none", intact, steps{extended}},
	{"gap/sealed", partlyLost, steps{extended, without(65)}},
	{"gap/sealed and emptied", partlyLost, steps{extended, emptied(65)}},
	{"gap/not sealed", suspected, steps{extended, without(65), withoutSeals}},

	{"compacted/gap in the clean part", intact, steps{compacted, extended, entry(cleanerOffsets, 66), without(65)}},
	{"compacted/gap in the dirty part", partlyLost, steps{compacted, extended, entry(cleanerOffsets, 62), without(65)}},
	{"compacted/gap copied from the leader", intact, steps{compacted, replicated, extended, without(65), withoutSeals}},
	{"compacted/sealed gap in a follower", partlyLost, steps{compacted, replicated, extended, without(65)}},
	{"compacted/malformed checkpoint", intact, steps{compacted, extended, without(65), malformed(cleanerOffsets)}},
	{"compacted/stopped before the checkpoint", intact, steps{compacted, extended, entry(cleanerOffsets, 64),
		emptiedWithIndexes(64, 65), withoutSeals}},
	{"compacted/empty files after a dirty segment", suspected, steps{compacted, extended, entry(cleanerOffsets, 64),
		emptiedWithIndexes(65), withoutSeals}},
	{"compacted/first dirty segment emptied", partlyLost, steps{compacted, extended, entry(cleanerOffsets, 64),
		emptied(64)}},
	{"compacted/first dirty segment sealed and emptied", partlyLost, steps{compacted, extended,
		entry(cleanerOffsets, 64), emptiedWithIndexes(64)}},
	{"compacted/killed during the swap", intact, steps{compacted, killed, suffixed(0, ".swap")}},

	{"tiered/local retention", intact, steps{tiered, without(0), localStart(62, lastEpoch)}},
	{"tiered/local retention by Kafka", intact, steps{tiered, without(0), localStart(0, lastEpoch-1)}},
	{"tiered/killed", intact, steps{tiered, without(0), localStart(0, lastEpoch), killed}},
	{"tiered/no first local segment", partlyLost, steps{tiered, without(0), localStart(0, lastEpoch)}},
	{"tiered/just disabled", intact, steps{untiered, without(0), localStart(62, lastEpoch)}},
	{"tiered/disabled", intact, steps{untiered, without(0), epochsFrom(62)}},
	{"tiered/disabled and no first segment", suspected, steps{untiered, without(0)}},

	{"DeleteRecords/inside a segment", intact, steps{entry(startOffsets, 10), epochsFrom(10)}},
	{"DeleteRecords/whole segment", intact, steps{epochsFrom(62), without(0)}},
	{"DeleteRecords/epochs not trimmed", intact, steps{entry(startOffsets, 62), without(0)}},
	{"DeleteRecords/full disk", intact, steps{killed, startMarker(62), without(0)}},
	{"DeleteRecords/rest of the segment gone", partlyLost, steps{entry(startOffsets, 10), epochsFrom(10), without(0)}},
	{"DeleteRecords/epochs gone too", suspected, steps{entry(startOffsets, 10), epochsFrom(), without(0)}},

	{"retention/killed", intact, steps{killed, suffixed(0, ".deleted")}},
	{"retention/killed after one removal", intact, steps{extended, killed, without(0), suffixed(62, ".deleted")}},
	{"retention/next segment gone", suspected, steps{extended, suffixed(0, ".deleted"), epochsFrom(62), without(62)}},

	{"recreated/no directory yet", intact, steps{recreated, killed}},
	{"recreated/no segment yet", intact, steps{recreated, killed, emptyDir}},
	{"recreated/no segment any more", lost, steps{recreated, killed, newLog, epochsFrom(0), without(0)}},
	{"recreated/stale high watermark", intact, steps{recreated, killed, newLog, unlisted(recoveryPoints)}},
	{"recreated/never created", intact, steps{recreated, unlisted(recoveryPoints), unlisted(highWatermarks)}},
	{"recreated/no directory any more", lost, steps{recreated, newLog, withoutDir}},

	{"move/future replica not renamed", intact, steps{killed, renamedTo("future")}},
	{"move/only the deleted original", lost, steps{killed, renamedTo("delete")}},

	{"power loss/flushed records", partlyLost, steps{killed, emptied(62)}},
	{"power loss/committed but not flushed", suspected, steps{killed, entry(recoveryPoints, 62), emptied(62)}},
	{"power loss/flushed but not committed", suspected, steps{killed, entry(highWatermarks, 62), emptied(62)}},
	{"power loss/during a truncation", suspected, steps{extended, killed, suffixed(67, ".deleted"),
		suffixed(66, ".deleted")}},

	// The broker's verdict is the one after a crash at that moment.
	{"in use/unchanged", intact, steps{inUse}},
	{"in use/checkpoint ahead", intact, steps{inUse, entry(highWatermarks, 70)}},
	{"in use/being created", intact, steps{inUse, recreated, emptyDir}},
	{"in use/no directory", lost, steps{inUse, withoutDir}},
	{"in use/no segments", lost, steps{inUse, without(0, 62)}},
	{"in use/no first segment", partlyLost, steps{inUse, without(0)}},
}

// TestLossDetection gives the same directories to a starting broker and to Verify.
func TestLossDetection(t *testing.T) {
	for _, c := range lossCases {
		t.Run(c.name, func(t *testing.T) {
			d := newLossDir(t, c.steps)
			replica, sole := d.brokerFinds()
			found := d.verifyFinds()
			if got := (verdict{replica != nil, sole != nil, slices.ContainsFunc(found, isLoss)}); got != c.want {
				t.Errorf("got %+v, want %+v\nreplica: %v\nsole replica: %v\n%s", got, c.want, replica, sole,
					offlinetest.Texts(found))
			}
		})
	}
}

// The holes of a partition's only replica stop its consumers, so they need more proof than a replica that can refetch.
func TestOnlyReplicaFindsTheProvenLosses(t *testing.T) {
	unproven := []string{
		"Kafka/no uncommitted last segment",                // the high watermark confirms the end
		"compacted/first dirty segment sealed and emptied", // Kafka's cleaner can leave the same files
		"tiered/no first local segment",                    // a read fails unless remote storage has the offsets
	}
	// Compaction would have rewritten the segment before the gap, whatever its checkpoint says.
	proven := []string{"compacted/gap in the clean part", "compacted/malformed checkpoint"}
	for _, c := range lossCases {
		d := newLossDir(t, c.steps)
		dir := "/data/" + d.Partition.String()
		if _, err := d.fs.Stat(dir); err != nil || c.want.soleReplica {
			continue // the partition is offline
		}
		settings := must.Value(target.NewSettings(d.fs, nil, nil))
		missing := settings.MissingRanges()(offlinetest.Target(t, d.fs, dir))
		want := c.want == partlyLost && !slices.Contains(unproven, c.name) || slices.Contains(proven, c.name)
		if (missing != nil) != want {
			t.Errorf("%s: the missing offsets are %v", c.name, missing)
		}
	}
}

func isLoss(f verify.Finding) bool {
	return slices.Contains([]verify.Kind{verify.PartitionMissing, verify.FolderEmpty, verify.SegmentMissing,
		verify.OffsetGap, verify.RecordsMissing, verify.CheckpointBeyondLog}, f.Kind)
}

func TestUnreadableShutdownMarkerHidesNoLoss(t *testing.T) {
	d := newLossDir(t, steps{killed, without(0)})
	must.Succeed(t, d.fs.MkdirAll("/data/"+checkpoint.CleanShutdownFile, 0o755))
	if found := d.verifyFinds(); !slices.ContainsFunc(found, isLoss) {
		t.Errorf("want a loss, got:\n%s", offlinetest.Texts(found))
	}
}

func TestDeletedRecordsDoNotCountAsMissing(t *testing.T) {
	found := newLossDir(t, steps{entry(startOffsets, 10), without(0)}).verifyFinds()
	if i := slices.IndexFunc(found, isLoss); i < 0 || found[i].Offset != 10 {
		t.Errorf("want a loss from offset 10, got:\n%s", offlinetest.Texts(found))
	}
}
