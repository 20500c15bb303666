//go:build long

package logcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/tiertest"
	"tidemark/test/harness/trial"
)

// TestSourcesAgreeWithAFullScan searches logs with transactions, compaction, out-of-order timestamps, and stale or
// corrupt indexes.
func TestSourcesAgreeWithAFullScan(t *testing.T) {
	for seed := range trial.Seeds(t, 2) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { compareSources(t, seed) })
	}
}

func compareSources(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	n := newSearchNode(t, map[string]int32{"orders": 2, "payments": 1})
	partitions := []kafka.TopicPartition{{Topic: "orders"}, {Topic: "orders", Partition: 1}, {Topic: "payments"}}
	var all []scannedRecord
	for i, tp := range partitions {
		l := n.openLog(tp, 160<<10)
		l.appendRandom(rng, 300)
		l.rollAndIndex()
		first := n.files(tp.String() + "/*.keyindex")[0]
		beforeCompaction := must.Value(os.ReadFile(first))
		if i > 0 {
			l.compact()
		}
		l.appendRandom(rng, 200)
		l.rollAndIndex()
		all = append(all, l.closeAndScan()...)
		if rng.IntN(2) == 0 {
			mustWrite(t, first, beforeCompaction)
		}
	}
	n.corrupt(rng, "[op]*/*.keyindex")
	n.corrupt(rng, "[op]*/*.summary")
	bucket := n.upload(tiertest.Layouts[seed%uint64(len(tiertest.Layouts))], partitions...)
	for _, name := range append(n.files("[op]*/*.index"), n.files("[op]*/*.timeindex")...) {
		if rng.IntN(8) == 0 {
			must.Succeed(t, os.Truncate(name, 5))
		}
	}
	dir := t.TempDir() // a copy, because the broker rebuilds indexes
	must.Succeed(t, os.CopyFS(dir, os.DirFS(n.dir)))
	for _, name := range n.files("*/*.log") { // a key index is valid only for its segment's modification time
		modified := must.Value(os.Stat(name)).ModTime()
		must.Succeed(t, os.Chtimes(dir+strings.TrimPrefix(name, n.dir), modified, modified))
	}
	sources := []string{dir, bucket, "--bootstrap-server " + n.start().Addr()}
	indexed := map[string]bool{}
	for range 30 {
		flags, want := randomSearch(rng, all)
		var outputs []string
		for _, source := range sources {
			out, errs, status := callLog(t, catAll+" --explain --topic orders,payments "+source+flags)
			if got := positions(out); status != 0 || got != want {
				t.Fatalf("%s%s: status %d, %s\n%s", source, flags, status, offlinetest.FirstDifference(got, want), errs)
			}
			out = strings.ReplaceAll(out, "\taborted\n", "\n") // a broker reveals no aborts behind an open transaction
			outputs, indexed[source] = append(outputs, out), indexed[source] || strings.Contains(errs, "used key index")
		}
		if len(slices.Compact(outputs)) != 1 {
			t.Fatalf("%s: the sources print the same records differently", flags)
		}
	}
	want := otherResults(t, dir)
	for _, source := range sources {
		if !indexed[source] {
			t.Errorf("%s: no search has used a key index", source)
		}
		if got := otherResults(t, source); got != want {
			t.Errorf("top and export of %s: %.500s", source, offlinetest.FirstDifference(got, want))
		}
	}
}

// otherResults returns the output of top, and hashes of the files that export writes.
func otherResults(t *testing.T, source string) string {
	out := t.TempDir()
	args := fmt.Sprintf(" --topic orders,payments --from time:%d --to 1500 %s", searchEpoch+1200, source+mayBePartial)
	text := expectLog(t, "top"+args, 0)
	expectLog(t, "export -o "+out+args, 0)
	expectLog(t, "export --format parquet --isolation read_committed -o "+out+args, 0)
	for _, pattern := range []string{"*.parquet", "*/*.log", "*/partition.metadata"} {
		for _, name := range (searchNode{t, out}).files(pattern) {
			text += fmt.Sprintln(strings.TrimPrefix(name, out), offlinetest.Hash(must.Value(os.ReadFile(name))))
		}
	}
	return text
}

// randomSearch returns flags of cat, and the positions of the records that they select.
func randomSearch(rng *rand.Rand, all []scannedRecord) (flags, want string) {
	found, sample := slices.Clone(all), all[rng.IntN(len(all))]
	filter := func(percent int, keep func(scannedRecord) bool, format string, args ...any) bool {
		if rng.IntN(100) >= percent {
			return false
		}
		flags += " " + fmt.Sprintf(format, args...)
		found = slices.DeleteFunc(found, func(r scannedRecord) bool { return !keep(r) })
		return true
	}
	if rng.IntN(3) == 0 {
		sample.key = string(confusableKeys[rng.IntN(len(confusableKeys))])
	}
	sameKey := func(r scannedRecord) bool { return r.hasKey && r.key == sample.key }
	byKey := filter(60, sameKey, "--key-equals=%s", sample.key) || filter(50, sameKey, "--key-hex=%x", sample.key)
	from, to := max(sample.offset-rng.Int64N(600), 0), sample.offset+rng.Int64N(600)
	early, late := searchEpoch+from, searchEpoch+to
	if !filter(40, func(r scannedRecord) bool { return r.timestamp >= early }, "--from time:%d", early) {
		filter(40, func(r scannedRecord) bool { return r.offset >= from }, "--from %d", from)
	}
	if !filter(40, func(r scannedRecord) bool { return r.timestamp != -1 && r.timestamp < late }, "--to time:%d", late) {
		filter(40, func(r scannedRecord) bool { return r.offset < to }, "--to %d", to)
	}
	filter(50, func(r scannedRecord) bool { return r.committed }, "--isolation read_committed")
	filter(15, func(r scannedRecord) bool { return strings.ContainsAny(r.key+r.value, "79") }, "--grep [79]")
	newest := newestByTopic(found)
	onlyNewest := byKey && filter(30, func(r scannedRecord) bool { return r == newest[r.Topic] }, "--newest")
	if rng.IntN(3) == 0 {
		flags += " --sort time"
		slices.SortStableFunc(found, func(a, b scannedRecord) int { return cmp.Compare(a.timestamp, b.timestamp) })
		if !onlyNewest && rng.IntN(3) == 0 {
			flags, found = flags+" --limit 4", found[:min(len(found), 4)]
		}
	}
	var text []byte
	for _, r := range found {
		text = fmt.Appendln(text, r.TopicPartition, r.offset)
	}
	return flags, string(text)
}

func newestByTopic(records []scannedRecord) map[string]scannedRecord {
	newest := map[string]scannedRecord{}
	for i, r := range records {
		last := i == len(records)-1 || records[i+1].TopicPartition != r.TopicPartition
		if other, ok := newest[r.Topic]; last && (!ok || r.timestamp >= other.timestamp) {
			newest[r.Topic] = r
		}
	}
	return newest
}

// The matches are so close together that reading them through one remote file would start its read-ahead.
func TestSearchByKeyReadsLittle(t *testing.T) {
	const batches, matches = 2000, 10
	n, tp := newSearchNode(t, map[string]int32{"orders": 1}), kafka.TopicPartition{Topic: "orders"}
	l, records := n.openLog(tp, math.MaxInt32), make([]record.Record, 16)
	for b := range batches {
		for i := range records {
			records[i] = record.Record{Timestamp: searchEpoch, Key: fmt.Append(nil, b, "-", i), Value: make([]byte, 1000)}
		}
		if b%100 == 50 && b < 100*matches {
			records[3].Key = []byte("rare")
		}
		l.append(1, record.None, records...)
		if b%4 == 3 {
			l.endTransaction(1, true)
		}
	}
	l.rollAndIndex()
	must.Succeed(t, l.log.Close())
	for _, source := range []string{n.dir, n.upload(tiertest.Plain, tp), "--bootstrap-server " + n.start().Addr()} {
		for isolation, most := range map[string]int64{"read_uncommitted": 800 << 10, "read_committed": 1600 << 10} {
			out := expectLog(t, catAll+" --json --explain --topic orders --key-equals rare --isolation "+isolation+" "+source, 0)
			lines := slices.Collect(strings.Lines(out))
			var e scanExplanation
			must.Succeed(t, json.Unmarshal([]byte(lines[len(lines)-1]), &e))
			t.Log(isolation, lines[len(lines)-1])
			if len(lines) != matches+1 || e.LogBytes < matches*16_000 || e.IndexBytes == 0 ||
				e.LogBytes+e.IndexBytes > most || e.Store != nil && e.Store.Bytes > most {
				t.Errorf("%s, %s: %d lines, want %d records from at most %d bytes", source, isolation, len(lines), matches, most)
			}
		}
	}
}
