package logcmd

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/human/printable"
	"tidemark/internal/offline/inspect"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// logOf writes each record in a batch of its own, a minute apart from 2026-12-24T13:00:00Z.
func logOf(t *testing.T, base int64, records ...record.Record) string {
	for i := range records {
		records[i].Offset, records[i].Timestamp = base+int64(i), 1798117200000+60_000*int64(i)
	}
	return filepath.Dir(writeRecords(t, filepath.Join(t.TempDir(), "t-0"), record.BuilderOptions{}, 1, records))
}

func TestTimeInPlaceOfAnOffset(t *testing.T) {
	dir := logOf(t, 0, make([]record.Record, 3)...)
	for _, bounds := range []string{"--from 1798117260000 --to 1798117320000", "--from time:1798117260 --to 2",
		"--from 1798117260000000 --to 20261224130200", "--from offset:1 --to 1798117320000000000"} {
		if out := expectLog(t, "cat --zone utc "+bounds+" "+dir, 0); out != "1\t2026-12-24T13:01:00.000Z\tnull\tnull\n" {
			t.Errorf("%s: got %s", bounds, out)
		}
	}
	for _, command := range []string{"cat --to 1798117200", "top --to 202612241300", "diff --from 1798117200 " + dir,
		"find --offset 1798117200000", "cut --no-broker --offset 0-1798117200000"} {
		expectLog(t, command+" --zone utc "+dir, 2, "past the end of the log", " 2026-12-24T13:00:00.000Z")
	}
	for _, args := range []string{"--to 999999999 " + dir, "--to offset:2000000000 " + dir,
		"--from 1798117200 " + logOf(t, 1798117200, record.Record{})} {
		if out, errs, _ := callLog(t, "cat "+args); out == "" || errs != "" {
			t.Errorf("%s: %s%s", args, out, errs)
		}
	}
}

func TestEmptyRangeSaysWhatTheLogHolds(t *testing.T) {
	dir, export := logOf(t, 0, make([]record.Record, 3)...), "export -o "+t.TempDir()
	for command, status := range map[string]int{
		"cat": 0, "top": 0, "diff " + dir: 0, export: 2, export + " --format parquet": 0,
	} {
		expectLog(t, command+" --zone UTC+8 --from 1400 "+dir, status,
			"offsets 0 to 2, from 2026-12-24T21:00:00.000+08:00 to 2026-12-24T21:02:00.000+08:00")
	}
}

func TestRescueCommandsWarnOfInput(t *testing.T) {
	dir := logOf(t, 0, record.Record{Key: []byte{0xff, 0xc8}})
	expectLog(t, "as-of --json now-1M "+dir+" "+t.TempDir(), 2, `"kind":"input"`, "warning: M in")
	expectLog(t, "as-of 2999-01-01 "+dir+" "+t.TempDir(), 2, "in the future")
	cut := "cut --apply --no-broker " + dir
	expectLog(t, cut+" --offset 4,711", 0, "is read as a list")
	expectLog(t, cut+" --key 0xffc8", 1, "nothing was changed", "specify --key-base64 /8g=\n")
	expectLog(t, cut+" --key-base64 /8g=", 0, "t-0 offset 0")
}

// Each way to print data must select its record, or lead to a suggestion that does.
func TestPrintedDataCanBeSearchedFor(t *testing.T) {
	for _, data := range []string{
		"\x00\x00\x00\x00\x00\x00\x12\x67", "\x00\x00\x00\x00\x00\x00\x00\xc8", "\xfb\xef\xbe", "a+b@example.org",
		"k1", "a\tb",
		"a\u202eb", `{"a":["<b>"]}`, `C:\temp`, "(", "5$", strings.Repeat("\xff\x01", 50), strings.Repeat("long ", 20),
	} {
		b := inspect.Text(data)
		dir := logOf(t, 0, record.Record{Key: b}, record.Record{Value: b}, record.Record{Key: []byte("other")},
			record.Record{Headers: []record.RecordHeader{{Key: []byte("h"), Value: b}}})
		inJSON, err := json.Marshal(b)
		must.Succeed(t, err)
		for _, text := range []string{columnText(b), preview(b), string(inJSON), fmt.Sprintf("% x", data),
			fmt.Sprintf("%q", data), printable.Line(data), data} {
			for flag, want := range map[string]string{"--key": "0", "--key-equals": "0", "--grep": "0 1 3"} {
				got, errs := search(t, dir, flag, text)
				for range 2 { // an invalid expression takes one step more
					if _, advice, ok := strings.Cut(errs, ", pass "); ok {
						flag, text, _ := strings.Cut(strings.TrimSuffix(advice, "\n"), " ")
						got, errs = search(t, dir, flag, strings.Trim(text, "'"))
					}
				}
				if got != want {
					t.Errorf("%s %q selects %q: %s", flag, text, got, errs)
				}
			}
		}
	}
}

func search(t *testing.T, dir string, flags ...string) (offsets, stderr string) {
	out, errs, _ := call(t, append([]string{"log", "cat", dir}, flags...)...)
	for line := range strings.Lines(out) {
		offsets += " " + strings.Fields(line)[0]
	}
	return strings.TrimSpace(offsets), errs
}

func TestSearchTerms(t *testing.T) {
	var records []record.Record
	for _, key := range []string{"a+b", "aab", "a+b2", "\x00\x00\x00\x00\x00\x00\x00\xc8", "", "\x00error", `"error"`} {
		records = append(records, record.Record{Key: []byte(key)})
	}
	dir := logOf(t, 0, append(records, record.Record{Headers: []record.RecordHeader{
		{Key: []byte("trace"), Value: []byte("x7")}, {Key: []byte("id"), Value: []byte{0xff}}}})...)
	for _, c := range []struct{ flag, text, want, warning string }{
		{"--key", "a+b", "1", `--key 'a\+b'`},
		{"--key-equals", "a+b", "0", ""},
		{"--key-equals", "0x616162", "", "--key-equals aab"},
		{"--key-equals", "AAAAAAAAAMg=", "", "--key-hex 00000000000000c8"},
		{"--key-equals", "aa", "", "no record matches"},
		{"--key-hex", "0x616162", "1", ""},
		{"--key-hex", "00 00 00 00 00 00 00 C8", "3", ""},
		{"--key-hex", "", "4", ""},
		{"--key-hex", "c8", "", ""},
		{"--key-hex", "616", "", "two hex digits"},
		{"--key-equals", "", "4", ""},
		{"--key-equals", "aab\u00a0", "", "--key-equals aab"},
		{"--key-equals", "null", "", "not a missing key"},
		{"--key", "0x00000000000000c8", "3", ""},
		{"--key", "AAAAAAAAAMg=", "3", ""},
		{"--key", `\x00\xc8$`, "3", ""},
		{"--key", `\x00+\xc8`, "", "not a byte"},
		{"--key", "200", "", "0x00000000000000c8"},
		{"--grep", "00 c8", "", "'.*0x00c8'"},
		{"--grep", ".*0x00c8", "3", ""},
		{"--grep", `"error"`, "6", ""},
		{"--grep", "trace: x7", "7", ""},
		{"--grep", "ff", "", "'^0xff$'"},
		{"--grep", "id=0xff", "7", ""},
	} {
		got, errs := search(t, dir, c.flag, c.text)
		if got != c.want || !strings.Contains(errs, c.warning) || (errs == "") != (c.warning == "") {
			t.Errorf("%q: got %q, %s", c, got, errs)
		}
	}
	decoded := "cat --decode --topic people " + withKeysOfEveryKind(t)
	expectLog(t, fmt.Sprintf("%s --key 0x%x", decoded, wireKey(1, avroKey).Key), 0, "\t\"customer-17\"\t")
	expectLog(t, decoded+" --key-equals customer-170", 0, "\t\"customer-170\"\t")
	expectLog(t, decoded+" --key-equals customer-17", 0, `--key '"customer-17"'`)
}
