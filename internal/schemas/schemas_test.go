package schemas

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// sample is a line of the file that testdata/generate.py writes.
type sample struct {
	Topic              string
	Key, Value, Header []byte
	Want               json.RawMessage
}

func samples(t testing.TB) (r *Registry, records []sample) {
	t.Helper()
	text, err := os.ReadFile("testdata/records.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	r = new(Registry)
	// Backwards, so that schemas precede their references, as they can after compaction.
	for _, line := range slices.Backward(slices.Collect(bytes.Lines(text))) {
		var s sample
		if err := json.Unmarshal(line, &s); err != nil {
			t.Fatal(err)
		}
		if !r.Apply(s.Key, s.Value) {
			records = append(records, s)
		}
	}
	return r, records
}

func exactly(t *testing.T, text []byte) (v any) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func TestRecordsOfConfluentSerializers(t *testing.T) {
	r, records := samples(t)
	for _, s := range records {
		d := r.Decode(s.Topic, s.Header, s.Value)
		if d == nil || d.Error != "" {
			t.Errorf("%s %x: %+v", s.Topic, s.Value, d)
		} else if !reflect.DeepEqual(exactly(t, d.JSON), exactly(t, s.Want)) {
			t.Errorf("%s:\n got %s\nwant %s", s.Topic, d.JSON, s.Want)
		}
	}
}

const withID1 = "\x00\x00\x00\x00\x01"

func registryOf(all ...schema) *Registry {
	r := new(Registry)
	for _, s := range all {
		value, _ := json.Marshal(s)
		r.Apply([]byte(`{"keytype":"SCHEMA"}`), value)
	}
	return r
}

func expect(t *testing.T, d *Decoded, want string) {
	t.Helper()
	if d == nil {
		t.Errorf("not decoded, want %s", want)
	} else if string(d.JSON) != want && !strings.Contains(d.Error, want) {
		t.Errorf("got %.200s%s, want %s", d.JSON, d.Error, want)
	}
}

var edgeCases = []struct{ format, schema, data, want string }{
	{"AVRO", `{"type":"array","items":"int"}`, "\x03\x04\x02\x04\x02\x06\x00", "[1,2,3]"},
	{"AVRO", `{"type":"array","items":"null"}`, "\xfe\xff\xff\xff\xff\xff\x01", "too much JSON"},
	{"AVRO", `{"type":"record","name":"a","fields":[{"name":"a","type":"a"}]}`, "", "nested too deeply"},
	{"AVRO", `"string"`, "\x01", "ends in the middle"},
	{"AVRO", `"int"`, "\x02\x02", "left over"},
	{"AVRO", `["null"]`, "\x02", "selects a branch"},
	{"AVRO", `"Other"`, "", `does not define the type "Other"`},
	{"PROTOBUF", `message A { Other b = 1; }`, "\x00\x0a\x01x\x10\x01\x10\x02", `{"b":"eA==","2":[1,2]}`},
	{"PROTOBUF", `edition = "2023"; message A { A a = 1; }`, "\x00\x0b\x0c", `{"a":{}}`},
	{"PROTOBUF", `message A { string message = 1 [(confluent.field_meta) = { params: [{ key: "a", value: "b" }] }]; }`,
		"\x00\x0a\x01x", `{"message":"x"}`},
	{"PROTOBUF", `message A { A a = 1; }`, "\x00" + strings.Repeat("\x0b", 300) + strings.Repeat("\x0c", 300), "deeply"},
	{"PROTOBUF", `message A { string s = 1; }`, "\x00\x08\x01", "another type"},
	{"PROTOBUF", `message A {}`, "\x02\x02", "selects a message"},
	{"PROTOBUF", `message A {`, "\x00", "not a valid .proto file"},
	{"PROTOBUF", `message A { repeated E m = 1; message E { option map_entry = true; int32 key = 1; bool value = 2; } }`,
		"\x00\x0a\x02\x08\x07", `{"m":{"7":false}}`},
	{"PROTOBUF", `message A { map<bool, bool> m = 1; message B { int32 b = 1; } }`, "\x04\x00\x00\x08\x07", `{"b":7}`},
	{"PROTOBUF", "option a = " + strings.Repeat("[", 1000), "\x00", "nested too deeply"},
	{"PROTOBUF", "option a = " + strings.Repeat("-", 1000), "\x00", "nested too deeply"},
	{"PROTOBUF", strings.Repeat(" ", maxProtoBytes+1), "\x00", "larger than 1 MiB"},
	{"JSON", `{}`, "{\n \"a\": 1}", `{"a":1}`},
	{"JSON", `{}`, "{", "not JSON"},
	{"XML", `<a/>`, "", "not supported"},
}

func TestEdgeCases(t *testing.T) {
	for _, c := range edgeCases {
		r := registryOf(schema{ID: 1, SchemaType: c.format, Schema: c.schema})
		expect(t, r.Decode("t", nil, []byte(withID1+c.data)), c.want)
	}
}

func TestOtherDataIsLeftAlone(t *testing.T) {
	for _, data := range [][]byte{nil, {}, {0, 0, 0, 1}, {7: 42}, {0: 1, 20: 0}, []byte("plain text")} {
		if d := new(Registry).Decode("t", nil, data); d != nil {
			t.Errorf("%q: %+v", data, d)
		}
	}
}

func TestChoiceOfSchema(t *testing.T) {
	data := []byte(withID1 + "\x00")
	expect(t, registryOf().Decode("t", nil, data), "no schema has the id 1")

	r := registryOf(schema{ID: 1, Subject: "a-value", Schema: `"boolean"`},
		schema{ID: 1, Subject: ":.other:b-value", Schema: `"string"`})
	r.Apply([]byte(`{"keytype":"SCHEMA","subject":"a-value","version":0}`), nil)
	expect(t, r.Decode("b", nil, data), `""`)
	expect(t, r.Decode("c", nil, data), "false")

	user := schema{ID: 1, Schema: `"E"`, References: []reference{{Subject: "e", Version: 1}}}
	enum := func(id int32, symbol string) schema {
		return schema{ID: id, Subject: "e", Version: 1, Schema: `{"type":"enum","name":"E","symbols":["` + symbol + `"]}`}
	}
	expect(t, registryOf(user).Decode("t", nil, data), `version 1 of the subject "e", which is missing`)
	expect(t, registryOf(enum(2, "OLD"), user, enum(3, "RECREATED")).Decode("t", nil, data), `"OLD"`)
}

func checkResult(t *testing.T, d *Decoded) {
	t.Helper()
	if d != nil && (d.Error == "") != json.Valid(d.JSON) {
		t.Errorf("want either JSON or an error, got %q and %q", d.JSON, d.Error)
	}
}

func TestTruncatedProtoFiles(t *testing.T) {
	text := `syntax = 'proto2'; import "a"; option (a).b = { c: [1, {d: "e" "f"}] }; enum E { A = -1 [b = 'c']; }
message M { reserved 1 to 2, "a"; extensions 3 to max [a = 1]; map<int32, .a.M> m = 1; oneof o { group G = 2 {} } }
/* c */ service S { rpc R(M) returns (stream M) { option a = 1; } }`
	for end := range len(text) {
		r := registryOf(schema{ID: 1, SchemaType: "PROTOBUF", Schema: text[:end]})
		checkResult(t, r.Decode("t", nil, []byte(withID1+"\x00")))
	}
}

func FuzzDecode(f *testing.F) {
	r, records := samples(f)
	for _, s := range records {
		f.Add(s.Header, s.Value)
	}
	f.Fuzz(func(t *testing.T, header, data []byte) { checkResult(t, r.Decode("t", header, data)) })
}
