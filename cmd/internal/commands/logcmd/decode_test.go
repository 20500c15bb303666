package logcmd

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

// writeRecords writes one segment, with batches of a given number of records, and returns the name of its file.
func writeRecords(t *testing.T, partitionDir string, o record.BuilderOptions, perBatch int, records []record.Record,
) string {
	t.Helper()
	var log []byte
	for batch := range slices.Chunk(records, perBatch) {
		o.BaseOffset, o.ProducerID, o.ProducerEpoch, o.BaseSequence = batch[0].Offset, -1, -1, -1
		b := record.NewBuilder(o)
		for _, r := range batch {
			if err := b.AppendAt(r.Offset, r.Timestamp, r.Key, r.Value, r.Headers); err != nil {
				t.Fatal(err)
			}
		}
		log = append(log, b.Bytes()...)
	}
	if err := os.MkdirAll(partitionDir, 0o755); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(partitionDir, layout.FileName(records[0].Offset, layout.Log))
	mustWrite(t, name, log)
	return name
}

// expectLog runs a command, checks its status and that it prints all the parts, and returns its standard output.
func expectLog(t *testing.T, command string, status int, parts ...string) string {
	t.Helper()
	out, errs, got := callLog(t, command)
	if got != status || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(out+errs, p) }) {
		t.Errorf("%s: want status %d and %q, got status %d and\n%.3000s%s", command, status, parts, got, out, errs)
	}
	return out
}

// registryDir returns a directory with _schemas and with records from Confluent's serializers.
func registryDir(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../../../internal/offline/schemas/testdata/records.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	topics := map[string][]record.Record{}
	for line := range bytes.Lines(text) {
		var s struct {
			Topic              string
			Key, Value, Header []byte
		}
		if err := json.Unmarshal(line, &s); err != nil {
			t.Fatal(err)
		}
		r := record.Record{Offset: int64(len(topics[s.Topic])), Key: s.Key, Value: s.Value}
		if s.Header != nil {
			r.Headers = []record.RecordHeader{{Key: []byte("__value_schema_id"), Value: s.Header}}
		}
		topics[s.Topic] = append(topics[s.Topic], r)
	}
	topics["mixed"] = []record.Record{{Key: topics["string"][0].Value, Value: []byte("plain")},
		{Offset: 1, Value: []byte{0, 0, 0, 1, 0, 9}}}
	dir := t.TempDir()
	for topic, records := range topics {
		writeRecords(t, filepath.Join(dir, topic+"-0"), record.BuilderOptions{}, 2, records)
	}
	return dir
}

func TestCatDecodes(t *testing.T) {
	dir := registryDir(t)
	out := expectLog(t, `cat --decode --limit 1 --grep "country":"NO"|null `+dir+"/orders-0", 0,
		"\tnull\t"+`{"id":2,"to":{"city":"Tromsø","country":"NO"}}`)
	if strings.Count(out, "\n") != 1 {
		t.Errorf("want one record, got\n%s", out)
	}
	expectLog(t, "cat --decode --json --topic shop "+dir, 0,
		`"format":"PROTOBUF","json":{"item_name":"header","size":"SMALL"}`)
	expectLog(t, "cat --decode "+dir+"/mixed-0", 0, "\"text\"\tplain\n", "0x000000010009", "no schema has the id 256")
	expectLog(t, "cat --decode --format hex "+dir, 2, "cannot be combined with --decode")

	other := t.TempDir()
	if err := os.Rename(dir+"/orders-0", other+"/orders-0"); err != nil {
		t.Fatal(err)
	}
	expectLog(t, "cat --decode "+other, 2, "pass its directory as --schemas")
	expectLog(t, "cat --schemas "+dir+"/mixed-0 "+other, 0, "contains no schemas")
	for _, source := range []string{"--schemas " + dir, "--schemas " + dir + "/_schemas-0", "--decode " + dir} {
		expectLog(t, "cat --topic orders "+source+" "+other, 0, `"city":"Porto"`)
	}
}

func TestCatWarnsOfUnknownType(t *testing.T) {
	dir := t.TempDir()
	writeRecords(t, dir+"/_schemas-0", record.BuilderOptions{}, 1, []record.Record{{Key: []byte(`{"keytype":"SCHEMA"}`),
		Value: []byte(`{"id":1,"schemaType":"PROTOBUF","schema":"message A { .other.B b = 1; }"}`)}})
	writeRecords(t, dir+"/t-0", record.BuilderOptions{}, 1, []record.Record{{Value: []byte{0, 0, 0, 0, 1, 0, 10, 1, 'x'}}})
	expectLog(t, "cat --decode "+dir+"/t-0", 0, `{"b":"eA=="}`, "warning: t-0: the value at offset 0", `".other.B"`)
}

// oddTimes returns a directory whose timestamps have wrong units, or lie at the limits of dates and of numbers.
func oddTimes(t *testing.T) string {
	t.Helper()
	times := []int64{1_790_000_000_000, 1_790_000_000_000_000_000, 1_790_000_000_000_000, -1, 0, math.MaxInt64,
		253_402_300_799_999, 253_402_300_800_000}
	partitionDir, records := t.TempDir()+"/odd-0", numberedRecords(int64(len(times)))
	for i, ms := range times {
		records[i].Timestamp = ms
	}
	writeRecords(t, partitionDir, record.BuilderOptions{}, 1, records)
	return partitionDir
}

func TestExportParquet(t *testing.T) {
	dir, out := registryDir(t), t.TempDir()
	export := "export --format parquet -o " + out + " "
	expectLog(t, export+"--from 1 "+dir+"/orders-0", 0, "orders-0.parquet: 2 records")
	expectLog(t, export+dir+"/orders-0", 2, "exists")
	expectLog(t, export+"--json "+oddTimes(t), 0, "at offset 1 ", "read them from timestamp_ms", `"warnings":1}`)
	expectLog(t, export+"--decode "+dir+"/mixed-0", 0, "1 key or value not decoded")
	expectLog(t, "export --decode -o "+out+" "+dir, 2, "need --format parquet")
	corruptText(t, writeRecords(t, dir+"/bad-0", record.BuilderOptions{}, 5, numberedRecords(20)), "value 7")
	expectLog(t, export+dir+"/bad-0", 1, "15 records", "warning:")
}
