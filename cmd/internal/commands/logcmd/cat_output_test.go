package logcmd

import (
	"bytes"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/output/console"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/test/harness/must"
)

func TestRawValuesAndHeaders(t *testing.T) {
	client, cluster := brokerWithTopics(t, 2, "orders")
	const value = "{\"a\":\t1}\x1b[2J\xff\xc3"
	headers := []kgo.RecordHeader{{Key: "a", Value: []byte("1,b=2")}, {Key: "a"}, {Key: "t\tab", Value: []byte("\x1b")}}
	must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)},
		&kgo.Record{Topic: "orders", Headers: headers}).FirstErr())
	if got := expectLog(t, "cat --format raw"+cluster, 0); got != value+"\n\n" {
		t.Errorf("raw values: got %q", got)
	}
	for flags, want := range map[string]string{
		"":                       "\tnull\tnull\n",
		"--headers":              "\tnull\tnull\t" + `a="1,b=2",a=null,"t\tab"=0x1b` + "\n",
		"--headers --format hex": "header a null\n" + `header "t\tab" 1 byte` + "\n00000000  1b",
	} {
		if got := expectLog(t, "cat "+flags+cluster, 0); !strings.Contains(got, want) || strings.Contains(got, "\x1b") {
			t.Errorf("cat %s: got %q, want %q", flags, got, want)
		}
	}
	for _, flag := range []string{"--json", "--headers", "--control"} {
		expectLog(t, "cat --format raw "+flag+cluster, 2, "prints only values")
	}
}

func TestRecordsHaveTheJSONOfTheirStruct(t *testing.T) {
	text := inspect.Text(strings.Repeat("é€😀<\u2028\\\x00\n\"", 5000))
	texts := []inspect.Text{nil, {}, text, text[1:]}
	decoded := &schemas.Decoded{JSON: []byte(`{"a": "<"}`), Warning: "<"}
	full := inspect.DecodedRecord{Aborted: true, DecodedKey: decoded, DecodedValue: decoded, Record: inspect.Record{
		Offset: 1, Timestamp: -1, TimestampType: "CreateTime", Key: text, Value: text, Headers: []inspect.Header{{}},
		LeaderEpoch: 2, ProducerID: 3, Control: "COMMIT", Transactional: true}}
	for _, fields := range []any{full, full.Record} {
		for field, value := range reflect.ValueOf(fields).Fields() {
			if value.IsZero() {
				t.Errorf("the test does not set %s", field.Name)
			}
		}
	}
	records := []inspect.DecodedRecord{full}
	for i, first := range texts {
		for j, second := range texts {
			headers := []inspect.Header{{Key: second, Value: first}, {}}[:(i+j)%3]
			records = append(records, inspect.DecodedRecord{Record: inspect.Record{Key: first, Value: second, Headers: headers}})
		}
	}
	var at target.Target
	at.Topic, at.Partition = `a"<`, 7
	for i, r := range records {
		want := bytes.NewBufferString("earlier\n")
		must.Succeed(t, console.WriteJSON(want, struct {
			catPartition
			inspect.DecodedRecord
		}{catPartition{"record", at.Topic, at.Partition}, r}))
		if !bytes.Equal(must.Value(jsonFormat(at)([]byte("earlier\n"), &r)), want.Bytes()) {
			t.Errorf("the JSON of record %d differs from that of encoding/json", i)
		}
	}
}

func TestJSONOfASmallRecordAllocatesNothing(t *testing.T) {
	format, out := jsonFormat(target.Target{}), make([]byte, 0, 1024)
	r := &inspect.DecodedRecord{Record: inspect.Record{Key: inspect.Text("\xff"), Value: inspect.Text(`{"a":1}`)}}
	if n := testing.AllocsPerRun(10, func() { _, _ = format(out, r) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestJSONOfALargeRecordIsAllocatedOnce(t *testing.T) {
	var r inspect.DecodedRecord
	r.Key, r.Value = bytes.Repeat([]byte{'"'}, 4<<20), bytes.Repeat([]byte{0xff}, 12<<20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	out := must.Value(jsonFormat(target.Target{})(nil, &r))
	runtime.ReadMemStats(&after)
	// With the race detector, slices.Grow allocates twice.
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > uint64(len(out))*5/2 {
		t.Errorf("allocated %d bytes for %d bytes of JSON", allocated, len(out))
	}
}
