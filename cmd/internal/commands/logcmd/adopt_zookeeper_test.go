package logcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"tidemark/test/golden"
	"tidemark/test/harness/proc"
)

func TestAdoptFromZooKeeperMode(t *testing.T) {
	dir, root := golden.OlderKafka(t, "2.8.2"), t.TempDir()
	closed := fmt.Sprint("127.0.0.1:", proc.FreePorts(t, 1)[0])
	mustWrite(t, root+"/old", []byte("log.dirs="+dir+"\nlog.segment.bytes=100\nzookeeper.connect="+closed+"/kafka\n"))
	mustWrite(t, root+"/kraft", []byte("process.roles=broker\n"))
	mustWrite(t, root+"/other", []byte("dataDir=/data\n"))
	paths := strings.NewReplacer("DIR", dir, "ROOT", root, "CLOSED", closed)
	for _, c := range []struct {
		flags  string
		status int
		want   string
	}{
		{"DIR", 2, "--output NEW_DIR"},
		{"--config ROOT/old", 2, "specify a new directory with --output"},
		{"--config ROOT/kraft --node-id 2", 2, "tidemark log adopt DIR"},
		{"-o ROOT/new DIR", 2, "--zookeeper HOST:PORT"},
		{"-o ROOT/new --zookeeper CLOSED", 2, "specify the broker's log directories"},
		{"-o ROOT/new --zookeeper= DIR", 2, "is empty"},
		{"-o ROOT/new --zookeeper CLOSED --without-zookeeper DIR", 2, "not both"},
		{"-o ROOT/new --config ROOT/kraft DIR", 2, "is for KRaft mode"},
		{"-o ROOT/new --config ROOT/other DIR", 2, "specify the broker's server.properties"},
		{"-o ROOT/new --config ROOT/old --apply", 2, "cannot reach ZooKeeper (" + closed},
		{"-o DIR/new --without-zookeeper DIR", 2, "overlap"},
		{"-o ROOT/new --without-zookeeper DIR ROOT/unmounted", 2, "unmounted: no such file"},
		{"-o ROOT/new --without-zookeeper --config ROOT/old", 1, "log.segment.bytes is set to 1048576"},
		{"-o ROOT/new --without-zookeeper --config ROOT/old --apply --json --node-id 7", 0, `"nodeId":7`},
		{"-o ROOT/new --without-zookeeper --config ROOT/old --apply", 2, "is not empty"},
		{"-o ROOT/again --without-zookeeper ROOT/new", 2, "already in KRaft mode"},
	} {
		out := expectLog(t, "adopt "+paths.Replace(c.flags), c.status, c.want)
		if strings.Contains(c.flags, "--json") {
			checkRescueFields(t, out)
		}
	}
	expectLog(t, "verify "+root+"/new", 0, "OK: ")
	if info, err := os.Stat(root + "/new/server.properties"); err != nil || info.Mode() != 0o600 {
		t.Errorf("the new settings are not private: %v, %v", info, err)
	}
}

func TestAdoptReadsSavedFiles(t *testing.T) {
	dir := golden.OlderKafka(t, "2.8.2")
	clean := "broker.id=1\nport=29092\nlog.dirs=" + dir + "\nlog.retention.hours=900\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(clean)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, text := range []string{clean, string(wide), "\ufeff" + strings.ReplaceAll(clean, "\n", " \r\n"),
		strings.ReplaceAll(clean, "=", " : ")} {
		root := t.TempDir()
		mustWrite(t, root+"/old", []byte(text))
		expectLog(t, "adopt --apply --without-zookeeper --config "+root+"/old -o "+root+"/new", 0, "tidemark serve --config")
		written, err := os.ReadFile(filepath.Join(root, "new", "server.properties"))
		for _, want := range []string{"\nlisteners=PLAINTEXT://:29092,", "\nlog.retention.hours=900"} {
			if !strings.Contains(string(written), want) {
				t.Errorf("%q: want %q in %s: %v", text, want, written, err)
			}
		}
	}
}
