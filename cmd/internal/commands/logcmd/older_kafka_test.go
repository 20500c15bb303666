package logcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/golden"
)

func TestEveryCommandNamesZooKeeperMode(t *testing.T) {
	dir := golden.OlderKafka(t, "2.8.2")
	for command, want := range map[string]int{
		"log verify": 0, "log repair": 0, "log cat --topic orders --partition 0": 0, "why": 0,
		// Without a metadata log, the number of partitions is unknown.
		"log ls": 1, "log groups": 1, "log txns": 1, "log stats": 1, "log top": 1, "log histogram": 1, "log diff " + dir: 1,
		"log report --output " + filepath.Join(t.TempDir(), "report.html"): 1,
		"log undelete": 2, "log adopt --node-id 5": 2,
	} {
		out, errs, status := call(t, append(strings.Fields(command), dir)...)
		if status != want || !strings.Contains(errs, "ZooKeeper mode") || strings.Contains(out+errs, "malformed") {
			t.Errorf("%s: exit status %d, want %d\n%s%s", command, status, want, out, errs)
		}
	}
	mustWrite(t, filepath.Join(dir, "meta.properties"), []byte("version=0\nbroker.id=1\n")) // as before Kafka 2.4
	if out, _, _ := callLog(t, "verify", dir); !strings.HasPrefix(out, "OK: ") || !strings.Contains(out, "ZooKeeper") {
		t.Errorf("got %s", out)
	}
}

// Kafka 3.2 could not read the records that these commands write.
func TestUnversionedMetadataIsNotRewritten(t *testing.T) {
	dir := golden.OlderKafka(t, "3.2.3")
	for _, command := range []string{"adopt --node-id 5 --apply", "undelete --topic gone --apply"} {
		if out, errs, status := callLog(t, command, dir); status != 2 || !strings.Contains(errs, "Kafka 3.2 or older") {
			t.Errorf("%s: exit status %d\n%s%s", command, status, out, errs)
		}
	}
}

// Only the metadata log shows that Kafka has migrated a broker, and only one of its directories has that log.
func TestMigratedDirectoriesAreNotOfZooKeeperMode(t *testing.T) {
	dirs := []string{golden.OlderKafka(t, "3.3.2"), t.TempDir()}
	if err := os.Rename(filepath.Join(dirs[0], "orders-0"), filepath.Join(dirs[1], "orders-0")); err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		mustWrite(t, filepath.Join(dir, "meta.properties"), []byte("version=0\nbroker.id=1\ncluster.id=x\n"))
	}
	for _, command := range []string{"verify", "ls", "adopt --node-id 5"} {
		if out, errs, status := callLog(t, command, dirs...); status == 2 || strings.Contains(out+errs, "ZooKeeper mode") {
			t.Errorf("%s: exit status %d\n%s%s", command, status, out, errs)
		}
	}
}
