package logcmd

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/record"
	"tidemark/test/golden"
)

func numberedRecords(n int64) (records []record.Record) {
	for i := range n {
		records = append(records, record.Record{Offset: i, Timestamp: 1000 + i, Value: fmt.Append(nil, "value ", i)})
	}
	return records
}

// corruptText changes a text in a file to upper case, which breaks the checksum of its batch.
func corruptText(t *testing.T, name, text string) {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, name, bytes.Replace(data, []byte(text), []byte(strings.ToUpper(text)), 1))
}

func TestDiffFindsEachChange(t *testing.T) {
	a := t.TempDir() + "/t-0"
	writeRecords(t, a, record.BuilderOptions{}, 4, numberedRecords(12))
	changes := map[string]func(*record.Record){
		"timestamp": func(r *record.Record) { r.Timestamp++ },
		"key":       func(r *record.Record) { r.Key = []byte{} },
		"value":     func(r *record.Record) { r.Value = nil },
		"headers":   func(r *record.Record) { r.Headers = []record.RecordHeader{{Key: []byte("h")}} },
	}
	for field, change := range changes {
		for at := range 12 {
			b, records := t.TempDir()+"/copy-1", numberedRecords(12)
			change(&records[at])
			writeRecords(t, b, record.BuilderOptions{}, 4, records[:7])
			writeRecords(t, b, record.BuilderOptions{Codec: record.Snappy}, 2, records[7:])
			expectLog(t, "diff "+a+" "+b, 1, fmt.Sprintf("at offset %d, after %[1]d equal", at), "\n  "+field+"\n")
			expectLog(t, fmt.Sprint("diff --to ", at, " ", a, " ", b), 0, "same")
			expectLog(t, fmt.Sprint("diff --from ", at+1, " ", a, " ", b), 0, fmt.Sprint(", ", 11-at, " record"))
		}
	}
}

func TestDiffOfDirectories(t *testing.T) {
	a, b, records, plain := t.TempDir(), t.TempDir(), numberedRecords(20), record.BuilderOptions{}
	for _, name := range []string{"lagging", "compacted", "diverged", "damaged", "left"} {
		writeRecords(t, a+"/"+name+"-0", plain, 5, records)
	}
	writeRecords(t, b+"/right-0", plain, 5, records)
	writeRecords(t, b+"/lagging-0", plain, 5, records[5:15])
	writeRecords(t, b+"/compacted-0", plain, 5, slices.Delete(numberedRecords(20), 8, 9))
	writeRecords(t, b+"/diverged-0", record.BuilderOptions{LeaderEpoch: 3}, 5, records)
	corruptText(t, writeRecords(t, b+"/damaged-0", plain, 5, records), "value 7")
	both := " " + a + " " + b
	expectLog(t, "diff"+both, 1, "left-0: only in "+a, "right-0: only in "+b, "leaderEpoch\n    A: 0\n    B: 3",
		"lagging-0: offsets 5 to 14 in common, 10 equal records; A has offsets 0 to 19",
		"offset 8, after 8 equal records: only A has", "damaged-0: corruption at offset 5")
	expectLog(t, "diff --json --topic lagging"+both, 1, `"result":"range"`)
	expectLog(t, "diff --common --topic l*,right"+both, 0, "lagging-0")
	expectLog(t, "diff --from 10 "+a+"/damaged-0 "+b, 0, "same: offsets 10 to 19")
	expectLog(t, "diff --common --topic left,right"+both, 2, "no partition in common")
	expectLog(t, "diff "+a, 2, "specify two")
}

func TestDiffReadsAllOfKafkasRecords(t *testing.T) {
	for _, c := range golden.Cases(t, "01-empty", "06-transactions", "07", "08", "11-legacy", "12-huge") {
		dir := c.CopyDir(t, golden.Dir0)
		records := int64(strings.Count(expectLog(t, catAll+" --json --control "+dir, 0), "\n"))
		expectLog(t, "diff "+dir+" "+dir, 0, "same", ", "+numFmt.Count(records, "record"))
	}
}
