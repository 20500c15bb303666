package schemas

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

func expectGUID(t *testing.T, value, guid string) {
	t.Helper()
	r := registryOf(schema{Subject: "a", Version: 1, Schema: `"int"`},
		schema{Subject: ":.lab:geo", Version: 258, Schema: `"long"`})
	if !r.Apply([]byte(`{"keytype":"SCHEMA"}`), []byte(value)) {
		t.Fatalf("not a schema: %s", value)
	}
	header, err := hex.DecodeString("01" + guid)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, r.Decode(Values("t"), header, []byte{1}), "true")
}

// The classes of Confluent's registry 8.5 computed the GUIDs in this file.
func TestGUIDsOfTheRegistry(t *testing.T) {
	text, err := os.ReadFile("testdata/guids.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var s struct {
			GUID  string
			Value json.RawMessage
		}
		if err := json.Unmarshal(line, &s); err != nil {
			t.Fatal(err)
		}
		expectGUID(t, string(s.Value), s.GUID)
		expectGUID(t, strings.Replace(string(s.Value), "enableAt", "enableOnlyAt", 1), s.GUID)
	}
}

func TestStoredGUIDWins(t *testing.T) {
	const guid = "000102030405060708090a0b0c0d0e0f"
	expectGUID(t, `{"schema":"\"boolean\"","md5":"AAECAwQFBgcICQoLDA0ODw==",
		"metadata":{"properties":{"__enc__":"true","pin":"AXk="},"sensitive":["pin"]}}`, guid)
	expectGUID(t, `{"schema":"\"boolean\"","guid":"00010203-0405-0607-0809-0A0B0C0D0E0F"}`, guid)
}
