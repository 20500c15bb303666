package logcmd

import (
	"regexp"
	"strings"
	"testing"

	"tidemark/record"
)

func TestTop(t *testing.T) {
	dir, records := t.TempDir(), numberedRecords(10)
	records[2].Key = []byte(strings.Repeat("€", 100))
	records[4].Headers = []record.RecordHeader{{Key: []byte("h"), Value: make([]byte, 400)}}
	records[8].Value = make([]byte, 350)
	writeRecords(t, dir+"/t-0", record.BuilderOptions{Codec: record.Snappy}, 3, records[:5])
	writeRecords(t, dir+"/t-1", record.BuilderOptions{}, 3, records[5:])
	offset := regexp.MustCompile(`.*"offset":(\d+).*\n`)
	for flags, want := range map[string]string{
		"-n 4": "4 8 2 0 ", "--by value -n 2": "8 0 ", "--by key": "2 ", "--by headers": "4 ", "--to 4 -n 1": "2 ",
	} {
		if got := offset.ReplaceAllString(expectLog(t, "top --json "+flags+" "+dir, 0), "$1 "); got != want {
			t.Errorf("%s: got the offsets %q, want %q", flags, got, want)
		}
	}
	expectLog(t, "top "+dir, 0, "408    0    7      401      t-0", " "+strings.Repeat("€", 13)+"\n")
	expectLog(t, "top --by key "+dir+"/t-1", 0, "no key")
	expectLog(t, "top -n 0 "+dir, 2, "from 1 to")
	expectLog(t, "top --by size "+dir, 2, "must be one of")
}
