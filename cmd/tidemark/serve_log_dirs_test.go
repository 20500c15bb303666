package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/must"
)

func TestMistakeInLogDirsStartsNoEmptyCluster(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	for line, want := range map[string]string{
		"log.dirs=data  # SSD":                      "the comment is part of the value",
		`log.dirs="data"`:                           "the quotes are part of the value",
		"log.dirs=${DIR:-data}":                     "no provider in config.providers",
		"log.dirs=${env:DIR}":                       "no provider in config.providers",
		"log.dirs=~/data":                           "~ and variables are not expanded",
		"log.dir=data;more":                         "commas separate directories",
		"log.dirs=data\nmetadata.log.dir=$META":     "~ and variables are not expanded",
		"log.dirs=data\\\nssl.key.password=hunter2": "if its line ends with a backslash",
		"log.dirs=data#SSD":                         "write plain paths",
		"log.dirs=data /more":                       "write plain paths",
		"log.dirs=file:///data":                     "write plain paths",
		"log.dirs={{ data_dir }}":                   "write plain paths",
		"log.dirs=$(DIR)":                           "write plain paths",
		"log.dirs=":                                 "log.dirs is empty",
		"KAFKA_LOG_DIRS=data":                       "did you mean log.dirs?",
		"log.directory=data":                        "did you mean log.dirs?",
		"logs.dir=data":                             "did you mean log.dirs?",
		"log_dirs=data":                             "did you mean log.dirs?",
		"LOG.DIR=data":                              "did you mean log.dirs?",
	} {
		mustWrite(t, "server.properties", []byte(line+"\nlisteners=PLAINTEXT://127.0.0.1:0\ntidemark.admin.listener=\n"))
		for _, command := range []string{"serve --config server.properties", "serve --check --config server.properties",
			"kafka-server-start server.properties"} {
			out, errs, status := call(t, "", strings.Fields(command)...)
			if status != 1 || !strings.Contains(out+errs, want) || strings.Contains(out+errs, "hunter2") {
				t.Errorf("%s with %q: exit status %d, %s%s", command, line, status, out, errs)
			}
		}
	}
	mustWrite(t, "server.properties", []byte("node.id=1\nlog.dirs=data  # SSD\n"))
	format := "kafka-storage format --standalone --ignore-formatted -t 4L6g3nShT-eMCtK--X86sw -c server.properties"
	if out, errs, status := call(t, "", strings.Fields(format)...); status != 1 || !strings.Contains(out+errs, "mistake") {
		t.Errorf("%s: exit status %d, %s%s", format, status, out, errs)
	}
	if files := must.Value(os.ReadDir(home)); len(files) != 1 {
		t.Errorf("the refused starts have left %v", files)
	}

	must.Succeed(t, os.Mkdir("data # 1", 0o755))
	for _, allowed := range [][]string{{"--data", "data # 1/new"}, {"--data", "$HOME", "--test-defaults"}} {
		args := append(strings.Fields("serve --check --listen 127.0.0.1:0 --set tidemark.admin.listener="), allowed...)
		if out, errs, status := call(t, "", args...); status != 0 {
			t.Errorf("%q: exit status %d, %s%s", allowed, status, out, errs)
		}
	}
}

func TestKafkasDirectoryIsTheDefaultOnlyIfFormatted(t *testing.T) {
	defer func(dir string) { kafkaData = dir }(kafkaData)
	kafkaData = t.TempDir()
	want := func(dir string) {
		t.Helper()
		for _, o := range []serveOptions{{set: []string{"process.roles=broker"}}, {kafkaDefaults: true}} {
			if got := must.Value(o.settings()).properties["log.dirs"]; got != dir {
				t.Errorf("%+v: log.dirs is %s, want %s", o, got, dir)
			}
		}
	}
	want(defaultData)
	mustWrite(t, filepath.Join(kafkaData, "meta.properties"), nil)
	want(kafkaData)
}
