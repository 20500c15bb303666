package logcmd

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/backuptest"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const firstOrderMs = 1_700_000_000_000

// backUpOrders adds three points of a topic with transactions that span segments and points. A record's value is its
// offset, and its timestamp is firstOrderMs more. The copy continues past the end of each point.
func backUpOrders(t *testing.T, keyBytes int) backup.Dir {
	d, rng, next := backup.Dir{FS: vfs.OS(), Path: t.TempDir()}, rand.New(rand.NewPCG(1, 2)), int64(0)
	for run := range 3 {
		w := must.Value(d.OpenWriter("cluster", time.Now))
		c, part := w.Copy(kafka.TopicPartition{Topic: "orders"}), &backup.Partition{Start: int64(7 * run), Commit: []int64{1}}
		if run == 0 {
			must.Succeed(t, c.Restart(kafka.UUID{1}, 0))
		}
		for i := range 150 {
			o := record.DefaultBuilderOptions()
			o.BaseOffset, o.LeaderEpoch = next, int32(run)
			if producer := rng.Int64N(4); producer > 0 {
				o.ProducerID, o.ProducerEpoch, o.Transactional = producer, 0, true
			}
			switch i {
			case 140:
				part.PlainEnd = next
				if run > 0 {
					c.ExpectPointFrom(next)
				}
			case 146:
				part.End = next
			}
			if o.Transactional && rng.IntN(8) == 0 {
				end := record.EndTxn{Commit: rng.IntN(2) == 0}
				must.Succeed(t, c.Append(must.Value(record.EndTxnMarker(o, firstOrderMs+next, end))))
				next++
				continue
			}
			o.BaseSequence = 0
			b := record.NewBuilder(o)
			for range 2 {
				must.Succeed(t, b.Append(firstOrderMs+next, make([]byte, keyBytes), fmt.Append(nil, next), nil))
				next++
			}
			must.Succeed(t, c.Append(b.Bytes()))
		}
		must.Succeed(t, w.Add(&backup.Point{TimeMs: firstOrderMs + next, Topics: []*backup.Topic{{Name: "orders",
			ID: kafka.UUID{1}, Replicas: 1, Partitions: []*backup.Partition{part}}}}), w.Close())
	}
	return d
}

func serveBackup(t *testing.T, d backup.Dir, point int) string {
	return must.Value(brokertest.TryStart(t, broker.Options{FS: d.FS, ReadOnly: []string{d.Path}, RestorePoint: point,
		Properties: map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})).Addresses()[0]
}

const catCommitted = "log cat --topic orders --isolation read_committed --format raw "

func TestLogToolsReadARestorePoint(t *testing.T) {
	d := backUpOrders(t, 500)
	for point := 1; point <= 3; point++ {
		var want, fromSource string
		for _, r := range backuptest.Committed(t, d, point, "orders") {
			want += fmt.Sprintln(r.Offset)
		}
		l := must.Value(d.Logs(must.Value(d.Read(point))))[0]
		must.Succeed(t, scan.Batches(scan.FromSource(l.Source()), scan.Options{Committed: true},
			func(h *record.Header, _ []byte) error {
				for offset := max(h.BaseOffset, l.Start); offset <= h.LastOffset && !h.IsControl(); offset++ {
					fromSource += fmt.Sprintln(offset)
				}
				return nil
			}))
		for reader, got := range map[string]string{"source": fromSource,
			"files":  expectOnBackup(t, fmt.Sprint(catCommitted, "--point ", point), d.Path+"/orders-0", 0),
			"broker": expectOnBackup(t, catCommitted+"--bootstrap-server", serveBackup(t, d, point), 0)} {
			if got != want {
				t.Errorf("point %d from the %s:\n%v, want\n%v", point, reader, strings.Fields(got), strings.Fields(want))
			}
		}
	}
	const anyCopy = catCommitted + mayBePartial // the copy ends inside a transaction
	want := expectOnBackup(t, anyCopy, d.Path+"/copies/1/orders-0", 0)
	if expectOnBackup(t, anyCopy, d.Path, 0) != want ||
		expectOnBackup(t, anyCopy+" --bootstrap-server", serveBackup(t, d, 0), 0) != want {
		t.Error("without a point, the records differ from those of the copy")
	}
	for _, pattern := range []string{"/orders-*", "/orders-0/*.log", "/*/*.log", "/*"} {
		expectOnBackup(t, "log ls", d.Path+pattern, 0, "orders-0")
	}
	expectOnBackup(t, "log summarize", d.Path, 0, "no segment needs")
	if got := expectOnBackup(t, "log cache", d.Path, 0); strings.Contains(got, "missing") {
		t.Error(got)
	}
	expectOnBackup(t, "log verify", d.Path, 0, "OK: 1 partition")
	expectOnBackup(t, "log repair --apply", d.Path+"/copies/1/orders-0", 2, "holds a backup")
	expectOnBackup(t, "log ls --point 4", d.Path, 2, "no restore point 4")
	expectOnBackup(t, "log ls --point 1", t.TempDir(), 2, "--point needs")
	must.Succeed(t, os.Remove(d.Path+"/copies/1/orders-0/00000000000000000000.log"))
	expectOnBackup(t, "log ls --point 3", d.Path, 2, "is missing")
	expectOnBackup(t, "log ls --fail-if-partial", d.Path, 1, "is missing")
}

func TestBackupStartsAtItsOldestPoint(t *testing.T) {
	d := backUpOrders(t, 500)
	must.Succeed(t, os.Remove(must.Value(filepath.Glob(d.Path + "/points/*"))[0]))
	const first = "log cat --topic orders --isolation read_uncommitted --limit 1 --json "
	expectOnBackup(t, first, d.Path, 0, `"offset":7,`)
	expectOnBackup(t, first, d.Path+"/orders-0", 0, `"offset":7,`)
	expectOnBackup(t, first+"--bootstrap-server", serveBackup(t, d, 0), 0, `"offset":7,`)
}

func TestLogToolsFindDeletedTopicsInABackup(t *testing.T) {
	dir := copyOfStoredBackup(t)
	w := must.Value(backup.Dir{FS: vfs.OS(), Path: dir}.OpenWriter("cluster", time.Now))
	must.Succeed(t, w.Copy(kafka.TopicPartition{Topic: "c"}).Restart(kafka.UUID{9}, 0), w.Add(&backup.Point{
		Topics: []*backup.Topic{{Name: "c", ID: kafka.UUID{9}, Partitions: []*backup.Partition{{}}}}}), w.Close())
	formerB, formerC := fmt.Sprint("b-", kafka.UUID{'b'}), fmt.Sprint("c-", kafka.UUID{'c'})
	for flags, want := range map[string][2]string{
		"--topic b":           {"BBBB", "including b, which the last restore point does not have"},
		"--topic " + formerB:  {"bbbbb"},
		"--topic b --point 1": {"bbbbb"},
		"--topic c":           {"", "it is shown as " + formerC},
		"--topic c --point 2": {"cc"},
		"--grep c":            {"cc"},
	} {
		got := expectOnBackup(t, "log cat --format raw "+flags, dir, 0, want[1])
		if strings.ReplaceAll(got, "\n", "") != want[0] {
			t.Errorf("%s: got %q, want %q", flags, got, want[0])
		}
	}
	expectOnBackup(t, "backup list --json --topic c", dir, 0, `"state":"recreated"`)
	if got := expectOnBackup(t, "backup list --json", dir, 0); strings.Contains(got, `"type":"topic"`) {
		t.Error(got)
	}
	expectOnBackup(t, "log cat --point 3", dir+"/a-0", 2, "no such file")
	expectOnBackup(t, "log cat --format raw --topic "+formerC+" --bootstrap-server",
		brokertest.StartReadOnly(t, dir).Addresses()[0], 0, "c\nc\n")
}

func TestShellPatternsInABackupWithBothLayouts(t *testing.T) {
	dir := copyOfStoredBackup(t)
	w := must.Value(backup.Dir{FS: vfs.OS(), Path: dir}.OpenWriter("cluster", time.Now))
	for i := range int32(2) {
		must.Succeed(t, w.Copy(kafka.TopicPartition{Topic: "c", Partition: i}).Restart(kafka.UUID{'c'}, 0))
	}
	must.Succeed(t, w.Add(&backup.Point{
		Topics: []*backup.Topic{{Name: "c", ID: kafka.UUID{'c'}, Partitions: []*backup.Partition{{}, {}}}}}), w.Close())
	t.Chdir(dir)
	for pattern, want := range map[string]string{"c-*": "current files of c-1", "c-0/*.log": "current files of c-0"} {
		paths := must.Value(filepath.Glob(pattern))
		expectOnBackup(t, "log ls "+strings.Join(paths[1:], " "), paths[0], 0, want)
	}
}

func TestBadIndexInABackupChangesNoResult(t *testing.T) {
	d := backUpOrders(t, 500)
	results := func() (all string) {
		for _, point := range []string{"", " --point 2"} {
			all += expectOnBackup(t, fmt.Sprint(catCommitted, "--from time:", firstOrderMs+200, " --to time:",
				firstOrderMs+220, point), d.Path, 0)
			all += expectOnBackup(t, fmt.Sprint("log find --time ", firstOrderMs+200, point), d.Path, 0, "offset 200")
		}
		return all
	}
	want, names := results(), must.Value(filepath.Glob(d.Path+"/copies/1/orders-0/*"+backup.IndexSuffix))
	good := must.Value(os.ReadFile(names[0]))
	stale := must.Value(os.ReadFile(strings.Replace(names[0], d.Path, backUpOrders(t, 400).Path, 1)))
	variants := [][]byte{nil, good[:len(good)/2], stale, must.Value(os.ReadFile(names[1]))}
	for pos := 0; pos < len(good); pos += 47 {
		flipped := slices.Clone(good)
		flipped[pos] ^= 4
		variants = append(variants, flipped)
	}
	for i, bad := range variants {
		mustWrite(t, names[0], bad)
		if results() != want {
			t.Fatalf("variant %d gives\n%s, want\n%s", i, results(), want)
		}
	}
	expectOnBackup(t, "backup verify", d.Path, 0, "OK: 3 restore points")
	if results() != want {
		t.Error("the results differ without the index")
	}
	w := must.Value(d.OpenWriter("cluster", time.Now))
	must.Succeed(t, w.Add(must.Value(d.Read(3))), w.Close())
	if !slices.Equal(must.Value(os.ReadFile(names[0])), good) {
		t.Error("the next run has not rebuilt the index")
	}
}

func TestLookupInABackupReadsLittle(t *testing.T) {
	d, usage := backUpOrders(t, 8000), new(scan.Usage) // 6.5 MB
	for _, name := range must.Value(filepath.Glob(d.Path + "/copies/1/orders-0/*")) {
		must.Succeed(t, os.Chtimes(name, time.Now(), time.Unix(5, 5))) // as in a download
	}
	d.FS = usage.Counting(d.FS)
	check := func(what string, point int) {
		if read := usage.LogBytes.Swap(0) + usage.IndexBytes.Swap(0); read > 600_000 {
			t.Errorf("%s has read %d bytes with point %d", what, read, point)
		}
	}
	for _, point := range []int{0, 2, 3} {
		view, batches := must.Value(d.View(point)), 0
		log := must.Value(target.OpenLog(view, must.Value(target.Resolve(view, []string{d.Path}))[0],
			commitlog.DefaultConfig()))
		oneRecord := scan.Range{FromTime: new(int64(firstOrderMs + 400)), ToTime: new(int64(firstOrderMs + 401))}
		must.Succeed(t, scan.Batches(log, scan.Options{Range: oneRecord},
			func(*record.Header, []byte) error { batches++; return nil }), log.Close())
		check("a scan", point)
		if batches == 0 {
			t.Error("the scan has found nothing")
		}
		expectOnBackup(t, fmt.Sprint("log find --topic orders --time ", firstOrderMs+400, " --bootstrap-server"),
			serveBackup(t, d, point), 0, "offset 400")
		check("a broker", point)
	}
}
