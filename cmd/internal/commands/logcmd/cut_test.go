package logcmd

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/record"
)

// withKeys returns a directory with a schema registry and one partition of each topic. Schema 1 and 2 are Avro strings,
// and schema 3 is a JSON Schema.
func withKeys(t *testing.T, topics map[string][]record.Record) string {
	dir := t.TempDir()
	for i, s := range [][2]string{{"AVRO", `"string"`}, {"AVRO", `{"type":"string"}`}, {"JSON", "{}"}} {
		topics["_schemas"] = append(topics["_schemas"], record.Record{Key: []byte(`{"keytype":"SCHEMA"}`),
			Value: fmt.Appendf(nil, `{"subject":"s","version":%d,"id":%[1]d,"schemaType":%q,"schema":%q}`, i+1, s[0], s[1])})
	}
	for topic, records := range topics {
		for i := range records {
			records[i].Offset = int64(i)
		}
		writeRecords(t, filepath.Join(dir, topic+"-0"), record.BuilderOptions{}, 2, records)
	}
	return dir
}

func wireKey(id byte, payload string) record.Record {
	return record.Record{Key: append([]byte{0, 0, 0, 0, id}, payload...)}
}

// avroKey is the string customer-17 in Avro.
const avroKey = "\x16customer-17"

func withKeysOfEveryKind(t *testing.T) string {
	var hashes []record.Record
	for i := range 1000 {
		sum := sha256.Sum256([]byte{byte(i), byte(i >> 8)})
		hashes = append(hashes, record.Record{Key: sum[:]})
	}
	return withKeys(t, map[string][]record.Record{
		"people": {wireKey(1, avroKey), wireKey(1, "\x18customer-170"), wireKey(2, avroKey),
			{Key: []byte("customer-17")}, {},
			wireKey(3, `{"id": "customer-17"}`), wireKey(3, `{"id":9007199254740993}`), wireKey(3, `{"id":9007199254740992}`)},
		"headed": {{Key: []byte(avroKey),
			Headers: []record.RecordHeader{{Key: []byte("__key_schema_id"), Value: wireKey(1, "").Key}}}},
		"pairs":   {wireKey(3, `{"shop":3,"id":"customer-17"}`)},
		"broken":  {wireKey(9, avroKey), wireKey(1, "\x7f")},
		"numbers": {{Key: binary.BigEndian.AppendUint64(nil, 1<<30)}, {Key: binary.BigEndian.AppendUint64(nil, 1<<30+1)}},
		"short":   {wireKey(1, "\x04ab"), wireKey(2, "\x04ab")},
		"hashes":  hashes,
		"changed": append(slices.Clone(hashes), wireKey(1, avroKey)),
		"forms":   {wireKey(3, `{"id":"17"}`), wireKey(3, `{"id":17,"shop":null}`), wireKey(3, `{"shop":17}`)},
		// The keys of committed offsets begin like the wire format.
		"__consumer_offsets": {{Key: []byte("\x00\x01\x00\x07billing")}},
	})
}

func TestCutDecodesKeys(t *testing.T) {
	dir := withKeysOfEveryKind(t)
	wire := base64.StdEncoding.EncodeToString(wireKey(1, avroKey).Key)
	for _, c := range []struct {
		topic, flags string
		removed      []int64
		left         []string
	}{
		{"people", "--key customer-17", []int64{3}, []string{"undecoded"}},
		{"people", "--key-base64 " + wire, []int64{0}, []string{"undecoded"}},
		{"people", "--key customer-17 --offset 3-4", []int64{3}, nil},
		{"people", "--offset 0", []int64{0}, nil},
		{"people", "--decode --key customer-17", []int64{0, 2, 3, 5}, nil},
		{"people", `--schemas ` + dir + ` --key "customer-17"`, []int64{0, 2}, nil},
		{"people", "--decode --key-base64 " + wire, []int64{0, 2}, nil},
		{"people", `--decode --key {"id":9007199254740993}`, []int64{6}, nil},
		{"headed", "--key customer-17", nil, []string{"undecoded"}},
		{"headed", "--decode --key customer-17", []int64{0}, nil},
		{"pairs", "--decode --key customer-17", nil, []string{"part-of-key"}},
		{"pairs", `--decode --key {"id":"customer-17","shop":3}`, []int64{0}, nil},
		{"broken", "--decode --key customer-17", nil, []string{"undecoded"}},
		{"pairs", `--decode --key {"id":"customer-17"}`, nil, []string{"part-of-key"}},
		{"pairs", `--decode --key {"id":"customer-18","shop":3}`, nil, nil},
		{"forms", `--decode --key {"id":17}`, []int64{0, 1}, nil},
		{"numbers", "--key customer-17", nil, nil},
		{"numbers", "--decode --key customer-17", nil, nil},
		{"numbers", "--key-base64 AAAAAEAAAAA=", []int64{0}, nil},
		{"numbers", "--key 10001", nil, []string{"undecoded"}},
		{"numbers", "--plain-keys --key 10001", nil, nil},
		{"short", "--key ab", nil, []string{"undecoded"}},
		{"short", "--key-base64 AAAAAAEEYWI=", []int64{0}, []string{"undecoded"}},
		{"hashes", "--key customer-17", nil, nil},
		{"hashes", "--decode --key customer-17", nil, nil},
		{"changed", "--key customer-17", nil, []string{"undecoded"}},
		{"__consumer_offsets", "--key customer-17", nil, nil},
	} {
		out, errs, _ := callLog(t, "cut --json --topic "+c.topic+" "+c.flags, dir)
		var removed []int64
		var left []string
		for line := range strings.Lines(out) {
			var v struct {
				Type, Kind string
				Offset     int64
				Left       any
			}
			if err := json.Unmarshal([]byte(line), &v); err != nil {
				t.Fatal(err)
			}
			if v.Type == "removed" {
				removed = append(removed, v.Offset)
			} else if v.Left == true {
				left = append(left, v.Kind)
			}
		}
		if errs != "" || !slices.Equal(removed, c.removed) || !slices.Equal(left, c.left) {
			t.Errorf("%s %s: want %v and %q, got\n%s%s", c.topic, c.flags, c.removed, c.left, out, errs)
		}
	}

	cut := "cut --apply --no-broker --topic people,headed --key customer-17 "
	expectLog(t, cut+dir, 1, "left: people-0: 6 keys, the first at offset 0", "add --decode")
	expectLog(t, cut+"--decode "+dir, 0, `key {"id":"customer-17"}`)
	out := expectLog(t, "cat --decode --topic people,headed --key customer-17 "+dir, 0, "customer-170")
	if strings.Count(out, "\n") != 1 {
		t.Errorf("records are left:\n%s", out)
	}
}
