package main

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

func TestServerStartSettings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	mustWrite(t, file, []byte("num.partitions=2\nnode.id=4\n"))
	o, err := parseServerStart([]string{file, "--override", "num.partitions=3", "--override=broker.rack=a=b"})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"num.partitions": "3", "node.id": "4", "broker.rack": "a=b",
		"log.dirs": "/tmp/kafka-logs", "listeners": "PLAINTEXT://:9092"}
	if got, err := o.settings(); err != nil || !maps.Equal(got.properties, want) {
		t.Errorf("got %v, %v", got.properties, err)
	}
}

func TestServerStartRefusesBadArguments(t *testing.T) {
	for args, want := range map[string]string{
		"": "USAGE:", "--help": "USAGE:", "-daemon": "USAGE:", "-daemon missing": "missing", "missing": "open missing",
		"file --override": "argument 2", "file --override topsecret": "argument 3", "file a=topsecret": "argument 2",
	} {
		out, errs, status := call(t, "", strings.Fields("kafka-server-start "+args)...)
		if status != 1 || !strings.Contains(out+errs, want) || strings.Contains(errs, "topsecret") {
			t.Errorf("%q: exit status %d, %s", args, status, errs)
		}
	}
}
