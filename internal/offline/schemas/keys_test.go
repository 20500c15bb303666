package schemas

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func (k KeyLookup) has(stored []byte) bool {
	return slices.ContainsFunc(k.Stored, func(key []byte) bool { return bytes.Equal(key, stored) })
}

func TestLookUpKeyFindsWhatConfluentSerializersWrite(t *testing.T) {
	r, records := samples(t)
	listed := 0
	for _, s := range records {
		d := r.Decode(Values(s.Topic), s.Header, s.Value)
		stored, err := r.encodeKeys(r.byID[d.SchemaID], []string{string(d.JSON)})
		if err != nil {
			continue
		}
		listed++
		if !(KeyLookup{Stored: stored}).has(s.Value) {
			t.Errorf("%s: %x is not among %x", d.JSON, s.Value, stored)
		}
	}
	t.Logf("%d of %d records", listed, len(records))
	if listed < 5 {
		t.Error("too few records can be looked up")
	}
}

func TestLookUpKey(t *testing.T) {
	const scan = "scan"
	for _, c := range []struct{ format, schema, text, payload string }{
		{"AVRO", `"string"`, "a-1", "\x06a-1"},
		{"AVRO", `"string"`, `"a-1"`, "\x06a-1"},
		{"AVRO", `"string"`, "", "\x00"},
		{"AVRO", `"string"`, "a\ufffd", scan},
		{"AVRO", `["null","long","string"]`, "17", "\x02\x22"},
		{"AVRO", `["null","long","string"]`, "17", "\x04\x0417"},
		{"AVRO", `"bytes"`, "AMg=", "\x00\xc8"},
		{"AVRO", `"float"`, "1.5", "\x00\x00\xc0\x3f"},
		{"AVRO", `{"type":"enum","name":"e","symbols":["A","B"]}`, "B", "\x02"},
		{"AVRO", `{"type":"fixed","name":"u","size":16,"logicalType":"uuid"}`, "61616161-6161-6161-6161-616161616161",
			"aaaaaaaaaaaaaaaa"},
		{"AVRO", `{"type":"record","name":"k","fields":[{"name":"id","type":"int"}]}`, "-1", "\x01"},
		{"AVRO", `{"type":"record","name":"k","fields":[{"name":"b","type":"int"},{"name":"a","type":"boolean"}]}`,
			`{"b": 1, "a": true}`, "\x02\x01"},
		{"AVRO", `{"type":"int","logicalType":"date"}`, "2026-01-01", scan},
		{"AVRO", `{"type":"bytes","logicalType":"decimal"}`, "17", scan},
		{"AVRO", `{"type":"array","items":"int"}`, "[]", scan},
		{"AVRO", `"Missing"`, "a", scan},
		{"PROTOBUF", `message K { int64 id = 1; }`, "17", "\x00\x08\x11"},
		{"PROTOBUF", `syntax = "proto3"; message K { int64 id = 1; }`, "0", "\x00"},
		{"PROTOBUF", `syntax = "proto3"; message K { string id = 100; }`, "", "\x00"},
		{"PROTOBUF", `message K { int32 id = 1; }`, "-1", "\x00\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"},
		{"PROTOBUF", `message A {} message B { message K { string s = 2; } }`, `{"s":"x"}`, "\x04\x02\x00\x12\x01x"},
		{"PROTOBUF", `message K { oneof o { sint32 a = 1; } fixed32 b = 2; }`, `{"a":1,"b":2}`,
			"\x00\x15\x02\x00\x00\x00\x08\x02"},
		{"PROTOBUF", `message K { google.protobuf.Int32Value n = 1; }`, "0", "\x00\x0a\x00"},
		{"PROTOBUF", `message K { repeated int32 n = 1; }`, "[1]", scan},
		{"PROTOBUF", `message K {}`, `{"7":1}`, scan},
		{"JSON", `{"type":"string"}`, "ø", `"ø"`},
		{"JSON", `{"type":"string"}`, "ø", `"\u00f8"`},
		{"JSON", `{"type":"integer"}`, "17", "17"},
		{"JSON", `{"type":"object","properties":{"id":{}}}`, "17", scan},
	} {
		r := registryOf(schema{ID: 1, Subject: "t-key", SchemaType: c.format, Schema: c.schema})
		k, stored := r.LookUpKey("t", c.text), []byte(withID1+c.payload)
		if (k.Err != nil) != (c.payload == scan) ||
			k.Err == nil && !(k.has(stored) && slices.Contains(k.JSON, string(r.Decode(Values("t"), nil, stored).JSON))) {
			t.Errorf("%q: got %q, %q, %v", c, k.JSON, k.Stored, k.Err)
		}
	}
}

func TestOnlyADefaultValueMatchesAnEmptyMessage(t *testing.T) {
	for field, text := range map[string]string{"string": "0", "int64": "1", "optional int64": "0",
		"google.protobuf.Int32Value": "0"} {
		r := registryOf(schema{ID: 1, Subject: "t-key", SchemaType: "PROTOBUF", Schema: "message K { " + field + " f = 1; }"})
		if k := r.LookUpKey("t", text); slices.Contains(k.JSON, "{}") {
			t.Errorf("%s %s: got %q", field, text, k.JSON)
		}
	}
}

func TestLookUpKeyInALargeRegistry(t *testing.T) {
	var all []schema
	for id := range int32(100) {
		all = append(all, schema{ID: id, Subject: fmt.Sprint("t", id, "-key"), Schema: `"long"`})
	}
	r := registryOf(all...)
	if k := r.LookUpKey("t1", "1"); k.Err != nil || k.Subject != "t1-key" || !k.has([]byte(withID1+"\x02")) {
		t.Errorf("with a subject: %+v", k)
	}
	if k := r.LookUpKey("copy", "1"); k.Err == nil {
		t.Errorf("without a subject: %+v", k)
	}
	if k := r.LookUpKey("copy", "text"); k.Err != nil || k.Subject != "" {
		t.Errorf("a key that fits no schema: %+v", k)
	}
}

func TestUnknownIDsCauseFewRequests(t *testing.T) {
	requests := 0
	r, err := Connect(func(path string, response any) error {
		requests++
		switch path, _, _ = strings.Cut(path, "?"); path {
		case "/schemas/ids/1":
			response.(*schema).Schema = `"int"`
		case "/subjects/t-key/versions":
			*response.(*[]int32) = []int32{1}
		case "/subjects/t-key/versions/1":
			*response.(*schema) = schema{ID: 2, Schema: `"string"`}
		default:
			return ErrNotFound
		}
		return nil
	}, func(text string) { t.Error(text) })
	if err != nil {
		t.Fatal(err)
	}
	for i := range 5000 {
		want := "no schema has the id"
		if i >= maxMisses {
			want = "was not requested"
		}
		expect(t, r.Decode(Keys("t"), nil, []byte{0, 0, 1, byte(i >> 8), byte(i)}), want)
	}
	expect(t, r.Decode(Keys("t"), nil, []byte{0, 0, 0, 0, 2, 2, 'x'}), `"x"`)
	expect(t, r.Decode(Values("t"), nil, []byte(withID1+"\x22")), "17")
	if requests > 2*maxMisses+4 {
		t.Errorf("%d requests", requests)
	}
}
