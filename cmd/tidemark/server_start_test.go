package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestServerStartSettings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	mustWrite(t, file, []byte("num.partitions=2\nnode.id=4\nprocess.roles=broker\n"))
	o, err := parseServerStart([]string{file, "--override", "num.partitions=3", "--override=broker.rack=a=b",
		"--override", "topsecret"})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"num.partitions": "3", "node.id": "4", "broker.rack": "a=b", "process.roles": "broker",
		"log.dirs": "/tmp/kafka-logs", "listeners": "PLAINTEXT://:9092"}
	if got, err := o.settings(); err != nil || !maps.Equal(got.properties, want) {
		t.Errorf("got %v, %v", got.properties, err)
	}
}

// TestServerStart in test/compat/tools has many more lines.
func TestServerStartRejectsBadArguments(t *testing.T) {
	home := t.TempDir()
	mustWrite(t, home+"/file", []byte("process.roles=broker,controller\nnode.id=1\nlog.dirs="+home+"/data\n"))
	for args, want := range map[string]string{
		"": "USAGE: kafka-server-start [-daemon] server.properties [--override property=value]*\n", "--help": "USAGE:",
		"missing": "NoSuchFileException: missing", "FILE --override": "requires an argument",
		"FILE a=topsecret node.id=1 topsecret ssl.key.password=topsecret": ": [hidden],node.id=1,[hidden],[hidden]\n",
		"FILE --override topsecret":                                       "run kafka-storage format",
	} {
		line := "kafka-server-start " + strings.ReplaceAll(args, "FILE", home+"/file")
		out, errs, status := call(t, "", strings.Fields(line)...)
		if status != 1 || !strings.Contains(out+errs, want) || strings.Contains(out+errs, "topsecret") {
			t.Errorf("%q: exit status %d, %s%s", args, status, out, errs)
		}
	}
	if _, err := os.Stat(home + "/data"); err == nil {
		t.Error("a refused start has created the log directory")
	}
}
