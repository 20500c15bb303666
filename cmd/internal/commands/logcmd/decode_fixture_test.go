package logcmd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
)

type registered struct {
	Subject    string       `json:"subject,omitempty"`
	Version    int          `json:"version,omitempty"`
	ID         int          `json:"id,omitempty"`
	GUID       string       `json:"guid,omitempty"`
	Schema     string       `json:"schema,omitempty"`
	References []registered `json:"references,omitempty"`

	forbidden bool
}

// withField returns the schema of an Avro record with one integer.
func withField(subject string, version, id int, field string) registered {
	return registered{Subject: subject, Version: version, ID: id,
		Schema: `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"int"}]}`}
}

func (s registered) record() record.Record {
	return record.Record{Key: []byte(`{"keytype":"SCHEMA"}`), Value: must.Value(json.Marshal(s))}
}

func schemaRecords(all ...registered) (records []record.Record) {
	for _, s := range all {
		records = append(records, s.record())
	}
	return records
}

// mockRegistry chooses contexts as Confluent's registry does. Below /old, its responses lack the subject. Below
// /strict, it finds an id only in the requested subject.
type mockRegistry struct {
	url      string
	requests atomic.Int64

	mu  sync.Mutex
	all []registered
}

func startRegistry(t *testing.T, all ...registered) *mockRegistry {
	m := &mockRegistry{all: all}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	m.url = server.URL
	return m
}

func (m *mockRegistry) register(s registered) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all = append(m.all, s)
}

func (m *mockRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests.Add(1)
	path, old := strings.CutPrefix(r.URL.Path, "/old")
	path, strict := strings.CutPrefix(path, "/strict")
	response := map[string]any{"/subjects": []string{}, "/contexts": []string{".", ".shop"}}[path]
	subject, versions := r.FormValue("subject"), []int{}
	for _, s := range m.all {
		plain, inContext := strings.CutPrefix(s.Subject, ":.shop:")
		chosen := plain == subject || response == nil && !inContext && (!strict || subject == "")
		switch byID := fmt.Sprint("/schemas/ids/", s.ID); {
		case path == "/subjects/"+s.Subject+"/versions":
			versions = append(versions, s.Version)
			response = versions
		case path == byID+"/subjects" && chosen:
			response = []string{s.Subject}
		case path == byID && chosen && old, path == "/schemas/guids/"+s.GUID:
			s.Subject = ""
			response = s
		case path == byID && chosen, path == fmt.Sprint("/subjects/", s.Subject, "/versions/", s.Version):
			response = s
		case path == "/schemas/guids/"+s.GUID+"/ids" && inContext:
			response = []map[string]any{{"context": ".shop", "id": s.ID}}
		}
	}
	if s, _ := response.(registered); s.forbidden {
		w.WriteHeader(http.StatusForbidden)
	} else if response == nil {
		w.WriteHeader(http.StatusNotFound)
	} else {
		_ = json.NewEncoder(w).Encode(response)
	}
}

// A GUID as a registry prints it, and as a record refers to it.
const textGUID, wireGUID = "61616161-6161-6161-6161-616161616161", "\x01aaaaaaaaaaaaaaaa"

// encoded250 returns the number 250 in the wire format.
func encoded250(id byte) []byte { return wireKey(id, "\xf4\x03").Key }

// binaryKey returns UUIDs and 64-bit numbers that all begin like the wire format.
func binaryKey(i int) []byte {
	if i%2 == 0 {
		return fmt.Appendf(nil, "\x00%-15d", i)
	}
	return []byte{0, 0, 0, byte(1 + i>>8), byte(i), 0, 0, 0}
}

func writeTopics(t *testing.T, topics map[string][]record.Record) string {
	dir := t.TempDir()
	for topic, records := range topics {
		for i := range records {
			records[i].Offset = int64(i)
		}
		writeRecords(t, dir+"/"+topic+"-0", record.BuilderOptions{}, 7, records)
	}
	return dir
}
