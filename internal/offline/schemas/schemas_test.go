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
		d := r.Decode(Values(s.Topic), s.Header, s.Value)
		s.Want = bytes.ReplaceAll(s.Want, []byte(" 0.0,"), []byte(" 0,")) // Python's notation of a float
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
	{"PROTOBUF", `message A { string s = 1; }`, "\x00\x08\x01", "a different type"},
	{"PROTOBUF", `message A {}`, "\x02\x02", "selects a message"},
	{"PROTOBUF", `message A {`, "\x00", "not a valid .proto file"},
	{"PROTOBUF", `message A { repeated E m = 1; message E { option map_entry = true; int32 key = 1; bool value = 2; } }`,
		"\x00\x0a\x02\x08\x07", `{"m":{"7":false}}`},
	{"PROTOBUF", `message A { map<bool, bool> m = 1; message B { int32 b = 1; } }`, "\x04\x00\x00\x08\x07", `{"b":7}`},
	{"PROTOBUF", "option a = " + strings.Repeat("[", 1000), "\x00", "nested too deeply"},
	{"PROTOBUF", "option a = " + strings.Repeat("-", 1000), "\x00", "not a valid .proto file"},
	{"PROTOBUF", `message A { int32 a; }`, "\x00", "a field has no number"},
	{"PROTOBUF", `message A { map<int32, A> a; }`, "\x00", "a field has no number"},
	{"PROTOBUF", `message A { optional group G {} }`, "\x00", "a field has no number"},
	{"PROTOBUF", strings.Repeat(" ", maxProtoBytes+1), "\x00", "larger than 1 MiB"},
	{"JSON", `{}`, "{\n \"a\": 1}", `{"a":1}`},
	{"JSON", `{}`, "{", "not JSON"},
	{"XML", `<a/>`, "", "not supported"},
}

func TestEdgeCases(t *testing.T) {
	for _, c := range edgeCases {
		expect(t, decodeWith(c.format, c.schema, c.data), c.want)
	}
}

func decodeWith(format, text, data string) *Decoded {
	return registryOf(schema{ID: 1, SchemaType: format, Schema: text}).Decode(Values("t"), nil, []byte(withID1+data))
}

func TestFormsOfProtoFiles(t *testing.T) {
	for _, text := range []string{
		`message E { oneof o { .shop.P a = 1; .shop.P paid = 2; } }`,
		`message E { oneof o { int32 a = 1; } .shop.P paid = 2; }`,
		`message E { enum N { Z = 0; } .shop.P paid = 2; reserved 5; .shop.P b = 3; }`,
		`message E { option deprecated = true; . shop /* c */ . P paid = 0x2; }`,
		`message E { extensions 9 to max [declaration = { number: 9, type: ".a.B" }]; optional .shop.P paid = 02; }`,
		`import option "a.proto"; import public 'b;"'; export message E { local enum N { Z = 0; } P paid = 2; }`,
		`message E { P paid = 2 [(a) = [B, C], (d) = { [e.f]: <g: -inf> }, json_name = "];"]; option (h) = [1, 2]; }`,
		`message E { export message = 1; import.X local = 3; P paid = 2; double d = 4 [default = -nan]; }`,
		"message E { // it's ` [\n P paid = 2; } service S { rpc R(.shop.E) returns (stream .shop.P) { option a = 1; } }",
	} {
		d := decodeWith("PROTOBUF", "package shop; "+text+" message P { string id = 1; }", "\x00\x12\x04\x0a\x02A7")
		if string(d.JSON) != `{"paid":{"id":"A7"}}` || d.Warning != "" {
			t.Errorf("%s: got %s%s%s", text, d.JSON, d.Error, d.Warning)
		}
	}
}

func TestUnknownTypeWarns(t *testing.T) {
	const text = `message A { .x.One a = 1; map<bool, Two> b = 2; repeated Three c = 3; google.protobuf.Any d = 4; }`
	for data, name := range map[string]string{
		"\x0a\x01x": `".x.One"`, "\x12\x03\x12\x01x": `"Two"`, "\x18\x01": `"Three"`,
		"\x22\x08\x0a\x03a/B\x12\x01x": `"a/B"`, "\x2a\x01x": "", "\x22\x00": "",
	} {
		d := decodeWith("PROTOBUF", text, "\x00"+data)
		if d.Error != "" || !strings.Contains(d.Warning, name) || (name == "") != (d.Warning == "") {
			t.Errorf("%q: want a warning about %s, got %q%s", data, name, d.Warning, d.Error)
		}
	}
}

func TestAvroUnionNamesWhatLooksAlike(t *testing.T) {
	named := func(kind, name, rest string) string {
		return `{"type":"` + kind + `","name":"shop.` + name + `",` + rest + "}"
	}
	const order, counts = `"fields":[{"name":"order","type":"int"}]`, `{"type":"map","values":"int"}`
	created, cancelled := named("record", "Created", order), named("record", "Cancelled", order)
	enum := func(name, symbol string) string { return named("enum", name, `"symbols":["`+symbol+`"]`) }
	fixed := func(name, size string) string { return named("fixed", name, `"size":`+size) }
	for _, c := range [][4]string{
		{created, cancelled, "\x02\x0e", `{"shop.Created":{"order":7}}`},
		{created, cancelled, "\x04\x0e", `{"shop.Cancelled":{"order":7}}`},
		{created, cancelled, "\x00", "null"},
		{created, counts, "\x04\x00", `{"map":{}}`},
		{created, `"string"`, "\x02\x0e", `{"order":7}`},
		{counts, `"int"`, "\x02\x00", "{}"},
		{enum("A", "ON"), enum("B", "ON"), "\x04\x00", `{"shop.B":"ON"}`},
		{enum("A", "ON"), enum("B", "UP"), "\x04\x00", `"UP"`},
		{fixed("A", "1"), fixed("B", "1"), "\x02x", `{"shop.A":"eA=="}`},
		{fixed("A", "1"), fixed("B", "2"), "\x02x", `"eA=="`},
	} {
		expect(t, decodeWith("AVRO", `["null",`+c[0]+","+c[1]+"]", c[2]), c[3])
	}
}

func TestAvroLogicalBytes(t *testing.T) {
	const big = `{"type":"bytes","logicalType":"big-decimal"}`
	for _, c := range [][3]string{
		{`{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`, "\x02\x05", `"5.17"`},
		{`{"type":"bytes","logicalType":"other"}`, "\x02\x05", `"AgU="`},
		{big, "\x04\x02\x05\x04", `"5.17"`},
		{"[" + big + "]", "\x00\x06\x02\xfb\x05", `"-5000"`},
		{big, "\x02\x05\xfe\xff\xff\xff\x0f", `"AgX+////Dw=="`},
		{big, "\x04\x02", `"BAI="`},
		{`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`, "\x0e\x00\x00\x00\x02\x00\x00\x00\xbc\x0b\x00\x00",
			`"P14M2DT3.004S"`},
	} {
		expect(t, decodeWith("AVRO", c[0], c[1]), c[2])
	}
}

func TestOtherDataIsLeftAlone(t *testing.T) {
	for _, data := range [][]byte{nil, {}, {0, 0, 0, 1}, {7: 42}, {0: 1, 20: 0}, []byte("plain text")} {
		if d := new(Registry).Decode(Values("t"), nil, data); d != nil {
			t.Errorf("%q: %+v", data, d)
		}
	}
}

func TestChoiceOfSchema(t *testing.T) {
	data := []byte(withID1 + "\x00")
	expect(t, registryOf().Decode(Values("t"), nil, data), "no schema has the id 1")

	r := registryOf(schema{ID: 1, Subject: "a-value", Schema: `"boolean"`},
		schema{ID: 1, Subject: ":.other:b-value", Schema: `"string"`})
	r.Apply([]byte(`{"keytype":"SCHEMA","subject":"a-value","version":0}`), nil)
	expect(t, r.Decode(Values("b"), nil, data), `""`)
	expect(t, r.Decode(Values("c"), nil, data), "false")

	user := schema{ID: 1, Schema: `"E"`, References: []reference{{Subject: "e", Version: 1}}}
	enum := func(id int32, symbol string) schema {
		return schema{ID: id, Subject: "e", Version: 1, Schema: `{"type":"enum","name":"E","symbols":["` + symbol + `"]}`}
	}
	expect(t, registryOf(user).Decode(Values("t"), nil, data), `version 1 of the subject "e", which is missing`)
	expect(t, registryOf(enum(2, "OLD"), user, enum(3, "RECREATED")).Decode(Values("t"), nil, data), `"OLD"`)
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
		checkResult(t, decodeWith("PROTOBUF", text[:end], "\x00"))
	}
}

func FuzzDecode(f *testing.F) {
	r, records := samples(f)
	for _, s := range records {
		f.Add(s.Header, s.Value)
	}
	f.Fuzz(func(t *testing.T, header, data []byte) { checkResult(t, r.Decode(Values("t"), header, data)) })
}
