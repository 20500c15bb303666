package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// drawn returns the survey of a log in which each character is a batch of one record and 100 bytes:
//
//	.  an intact batch                      x  a batch with a flipped bit
//	t  a torn write, with a zeroed sector   0  preallocated zeros, which have no offset
//	j  junk that was never a batch          u  an unreadable batch
//	_  an offset without a batch            |  the start of the next segment
func drawn(picture string, log Log) *Survey {
	s := &Survey{Log: log, RecordedEnd: max(log.RecoveryPoint, log.HighWatermark)}
	var offset int64
	for part := range strings.SplitSeq(picture, "|") {
		found := Segment{Base: offset, Next: offset, Verified: true}
		var pos int64
		for _, c := range part {
			if c == '.' {
				found.addGoodBatch(pos, offset)
			} else if c != '_' {
				found.addBadBatch(c, offset, log.Clean)
			}
			if c != '_' {
				pos += 100
			}
			if c != '0' && c != 'j' {
				offset++
			}
		}
		s.Segments = append(s.Segments, found)
		s.Known.Segments = append(s.Known.Segments, found.Base)
	}
	s.Known.Clean, s.Known.RecoveryPoint, s.Known.HighWatermark = log.Clean, log.checkpointedEnd(), log.HighWatermark
	return s
}

func (s *Segment) addGoodBatch(pos, offset int64) {
	if s.Tail.Bytes > 0 {
		s.Corruption = append(s.Corruption, s.tailRange(offset))
	}
	s.HasGaps = s.HasGaps || offset > s.Next
	s.Tail, s.GoodBytes, s.Next = Tail{}, pos+100, offset+1
}

func (s *Segment) addBadBatch(c rune, offset int64, clean bool) {
	s.Tail = Tail{Bytes: s.Tail.Bytes + 100, Cause: &record.CorruptError{Reason: "wrong checksum"},
		Zeros: c == '0', Unreadable: c == 'u'}
	if c == 't' && !clean {
		s.Torn = append(s.Torn, s.GoodBytes)
	}
	if (c == 't' || c == 'x') && clean {
		s.Tail.HeadersEnd = offset + 1
	}
}

// outcome says where the log ends, and what it keeps that cannot be read.
func outcome(t *testing.T, s *Survey) string {
	plan, err := Decide(s)
	if err != nil {
		t.Fatal(err)
	}
	p := planner{s, plan}
	end := plan.FinalEnd()
	parts := []string{fmt.Sprint("ends at ", end)}
	for i := range p.kept() {
		for _, c := range p.badRanges(i) {
			if c.From < end {
				parts = append(parts, map[bool]string{false: "corrupt ", true: "missing "}[c.IsHole()]+offsets(c.From, c.To))
			}
		}
	}
	if plan.LostEnd != nil && !plan.LostEnd.IsHole {
		parts = append(parts, "skips "+offsets(plan.LostEnd.From, plan.End))
	}
	if plan.Truncation != nil || slices.ContainsFunc(plan.Tails, func(t TailPlan) bool { return t.Action == Cut }) {
		parts = append(parts, "cut file")
	}
	return strings.Join(parts, ", ")
}

func crashed(kind Kind, recoveryPoint int64) Log {
	return Log{Kind: kind, LastRun: LastRun{RecoveryPoint: recoveryPoint, HighWatermark: recoveryPoint}}
}

func crashedWithSyncedAppends(kind Kind, highWatermark int64) Log {
	return Log{Kind: kind, LastRun: LastRun{RecoveryPoint: 1, HighWatermark: highWatermark, AppendsSynced: true}}
}

func stopped(kind Kind, end int64) Log {
	return Log{Kind: kind, LastRun: LastRun{Clean: true, RecoveryPoint: end, HighWatermark: end}}
}

// The rows are those of "What is truncated and what is kept" in doc/guides/durability.md. Each log had the offsets 0 to
// 5. The logs are described as a broker describes them, which looks for the holes of an only replica.
func TestWhatIsTruncatedAndWhatIsKept(t *testing.T) {
	for _, c := range []struct{ problem, log, unsynced, synced, unsyncedReplica, syncedReplica string }{
		{"none", "...|...",
			"ends at 6", "ends at 6",
			"ends at 6", "ends at 6"},
		{"a torn write", "...|.t.",
			"ends at 4, cut file", "ends at 6, corrupt offset 4",
			"ends at 4, cut file", "ends at 6, corrupt offset 4"},
		{"any other bad batch followed by valid ones", "...|x..",
			"ends at 6, corrupt offset 3", "ends at 6, corrupt offset 3",
			"ends at 3, cut file", "ends at 6, corrupt offset 3"},
		{"bad batches at the end", "...|.xx",
			"ends at 4, cut file", "ends at 6, corrupt offsets 4 to 5",
			"ends at 4, cut file", "ends at 4, cut file"},
		{"records missing at the end", "...|.",
			"ends at 4", "ends at 6, missing offsets 4 to 5",
			"ends at 4", "ends at 4"},
		{"records missing before the next segment", "..__|..",
			"ends at 2, cut file", "ends at 6",
			"ends at 2, cut file", "ends at 6"},
		{"bytes that were never a batch", "...|...j",
			"ends at 6, cut file", "ends at 6, cut file",
			"ends at 6, cut file", "ends at 6, cut file"},
		{"preallocated space", "...0|...0",
			"ends at 6", "ends at 6",
			"ends at 6", "ends at 6"},
	} {
		check := func(when string, log Log, want string) {
			log.FindHoles = log.Kind != Replica
			if got := outcome(t, drawn(c.log, log)); got != want {
				t.Errorf("%s, %s (kind %d): the log %s, want: %s", c.problem, when, log.Kind, got, want)
			}
		}
		for _, kind := range []Kind{Standalone, OnlyReplica} {
			check("above the recovery point", crashed(kind, 1), c.unsynced)
			check("below the recovery point", crashed(kind, 6), c.synced)
			check("below the high watermark of synced appends", crashedWithSyncedAppends(kind, 6), c.synced)
			check("after a clean shutdown", stopped(kind, 6), c.synced)
		}
		check("above the recovery point", crashed(Replica, 1), c.unsyncedReplica)
		check("below the recovery point", crashed(Replica, 6), c.syncedReplica)
	}
}

func TestAReplicaKeepsItsBadBatchesAfterACleanShutdown(t *testing.T) {
	for log, want := range map[string]string{
		"...|.t.": "ends at 6, corrupt offset 4",
		"...|.xx": "ends at 6, corrupt offsets 4 to 5",
		"...|.":   "ends at 4",
	} {
		if got := outcome(t, drawn(log, stopped(Replica, 6))); got != want {
			t.Errorf("%s: the log %s, want: %s", log, got, want)
		}
	}
}

// Each row adds one fact to a log that would otherwise be truncated at offset 2.
func TestEvidenceAgainstALossInTheCrash(t *testing.T) {
	const (
		torn, flipped, gap = "..t|...", "..x|...", "..__|.."
		kept, truncated    = "ends at 6, corrupt offset 2", "ends at 2, cut file"
	)
	listed := func(s *Survey) { s.Known.Manifest = dataloss.Manifest{Sizes: map[int64]int64{0: 300}} }
	for _, c := range []struct {
		fact, log string
		kind      Kind
		change    func(*Survey)
		want      string
	}{
		{"the recovery point is unknown", torn, Standalone, func(s *Survey) { s.KeepIntact = true }, kept},
		{"the recovery point is unknown", torn, Replica, func(s *Survey) { s.KeepIntact = true }, truncated},
		{"each append was synced before the roll", torn, Standalone, func(s *Survey) { s.AppendsSynced = true }, kept},
		{"each append was synced before the roll", torn, Replica, func(s *Survey) { s.AppendsSynced = true }, kept},
		{"a snapshot covers it", torn, Standalone, func(s *Survey) { s.SyncedTo = 3 }, kept},
		{"it is the metadata log", torn, MetadataLog, func(*Survey) {}, kept},
		{"the manifest lists the segment", torn, Replica, listed, kept},
		{"it was committed", flipped, Replica, func(s *Survey) { s.HighWatermark = 6 }, kept},
		{"it was committed", torn, Replica, func(s *Survey) { s.HighWatermark = 6 }, truncated},
		{"the cleaner has passed it", gap, Replica, func(s *Survey) { s.FirstDirty = 4 }, "ends at 6"},
		{"the topic is compacted", gap, Standalone, func(s *Survey) { s.Compacted = true }, "ends at 6"},
		{"the topic is compacted", gap, Replica, func(s *Survey) { s.Compacted = true }, truncated},
		{"another segment has gaps", "..__|_.", Standalone, func(*Survey) {}, "ends at 6"},
		{"it was repaired offline", gap, Standalone, func(s *Survey) { s.Segments[0].Repaired = true }, "ends at 6"},
		{"its index is left", gap, Standalone, func(s *Survey) { s.Orphans = []int64{2} }, "ends at 6"},
		{"the files prove another loss", gap, Replica, func(s *Survey) { s.Lost = []int64{2} },
			"ends at 6, missing offsets 2 to 3"},
	} {
		s := drawn(c.log, crashed(c.kind, 1))
		c.change(s)
		if got := outcome(t, s); got != c.want {
			t.Errorf("%s (%s, kind %d): the log %s, want: %s", c.fact, c.log, c.kind, got, c.want)
		}
	}
}

func TestOffsetsThatARepairHasRemovedAreNotReused(t *testing.T) {
	for _, log := range []Log{stopped(Standalone, 6), crashed(Standalone, 6), crashedWithSyncedAppends(OnlyReplica, 6)} {
		log.FindHoles = true
		s := drawn("...|.", log)
		s.Known.Others = []string{segment.CutName(3, 100)}
		if got := outcome(t, s); got != "ends at 6, skips offsets 4 to 5" {
			t.Errorf("%+v: the log %s", log, got)
		}
	}
}

// A tool opens logs in this way, and so does a broker for a partition that is not assigned to it.
func TestALostEndIsNoHoleWithoutFindHoles(t *testing.T) {
	for want, log := range map[string]Log{
		"ends at 6, skips offsets 4 to 5": stopped(Standalone, 6),
		"ends at 4":                       crashed(OnlyReplica, 6),
	} {
		if got := outcome(t, drawn("...|.", log)); got != want {
			t.Errorf("%+v: the log %s, want: %s", log, got, want)
		}
	}
}

func TestAnUnreadableTailIsTruncatedOnlyByAReplica(t *testing.T) {
	if _, err := Decide(drawn("..u", crashed(Standalone, 0))); !errors.Is(err, syscall.EIO) {
		t.Errorf("a single node: %v", err)
	}
	if got := outcome(t, drawn("..u", crashed(Replica, 0))); got != "ends at 2, cut file" {
		t.Errorf("a replica's log %s", got)
	}
}

func TestDescribe(t *testing.T) {
	const first, second = "00000000000000000000.log", "00000000000000000003.log"
	const transactions = "stop read_committed consumers at the start of any transaction that is open at those offsets"
	startsLater := func(s *Survey) { s.StartOffset = 9 }
	for _, c := range []struct {
		survey *Survey
		change func(*Survey)
		want   []string
	}{
		{drawn("...|...0", crashed(Standalone, 1)), func(*Survey) {}, nil},
		{drawn("x..|.t.j", crashed(Standalone, 1)), func(*Survey) {}, []string{
			"keep offset 0 in " + first + " as corrupt; consumers stop there",
			"move the last 100 B of " + second + ", which hold no valid batch, to a cut-* file", transactions,
			"move offsets 4 to 5 to cut-* files, because the write at offset 4 may be incomplete",
			"continue the log at offset 4"}},
		{drawn("___|...", stopped(Replica, 6)), func(s *Survey) { s.Segments[0].Missing, s.Lost = true, []int64{0} },
			[]string{"create " + first + " as an empty file, because it is missing",
				"mark offsets 0 to 2 as missing; another replica has to supply them", transactions,
				"continue the log at offset 6"}},
		{drawn("x..", stopped(Standalone, 3)), func(s *Survey) { s.StartOffset = 1 }, []string{
			"keep 100 B of corrupt data without records in " + first, "continue the log at offset 3"}},
		{drawn("...", stopped(Standalone, 3)), startsLater, []string{
			"set " + first + " aside, because it lies outside the log", "continue the log at offset 9"}},
		{drawn("...", stopped(Replica, 3)), startsLater, []string{
			"ignore the log start offset 9, which lies beyond the log, and take it from the leader"}},
		{new(Survey), func(s *Survey) { s.Leftovers = logfiles.Leftovers{Swaps: []string{first + segment.SwapSuffix}} },
			[]string{"complete an interrupted replacement of segments with " + first + ".swap"}},
	} {
		c.change(c.survey)
		plan, err := Decide(c.survey)
		if err != nil {
			t.Fatal(err)
		}
		if got := Describe(c.survey, plan); !slices.Equal(got, c.want) {
			t.Errorf("got %q\nwant %q", got, c.want)
		}
	}
}
