package logcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func copyOfStoredBackup(t *testing.T) string {
	dir := t.TempDir()
	must.Succeed(t, os.CopyFS(dir, os.DirFS("../../../../internal/offline/backup/testdata/version1")))
	return dir
}

func TestToolsAndBrokersDoNotChangeABackup(t *testing.T) {
	dir := copyOfStoredBackup(t)
	mustWrite(t, filepath.Join(dir, ".lock"), nil)
	before := brokertest.TreeHash(t, dir)
	for _, path := range []string{filepath.Join(dir, "a-0"), filepath.Join(dir, "retired", "1", "b-0")} {
		expectOnBackup(t, "log verify", path, 0)
		expectOnBackup(t, "log repair --apply", path, 2, "holds a backup")
		expectOnBackup(t, "log cut --apply --no-broker --offset 6", path, 2, "holds a backup")
	}
	expectOnBackup(t, "log adopt --apply --cluster-id MkU3OEVBNTcwNTJENDM2Qg", dir, 2, "holds a backup")
	_, err := brokertest.TryStart(t, broker.Options{Properties: map[string]string{"log.dirs": dir,
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err == nil || !strings.Contains(err.Error(), "holds a backup") {
		t.Errorf("a writable broker: %v", err)
	}
	if brokertest.TreeHash(t, dir) != before {
		t.Error("the backup has changed")
	}
}

func TestUnfinishedCopyIsRecognized(t *testing.T) {
	for suffix, command := range map[string]string{"backup": "backup restore", "as_of": "log as-of",
		"restore": "log restore", "adopt": "log adopt"} {
		dir := t.TempDir()
		must.Succeed(t, os.CopyFS(dir, os.DirFS("../../../../test/golden/data/06-transactions/dir")),
			os.Mkdir(filepath.Join(dir, "unfinished_copy_of_tidemark_log_"+suffix), 0o700))
		mustWrite(t, filepath.Join(dir, ".lock"), nil)
		expectOnBackup(t, "log verify", dir, 1, "has not finished")
		_, err := brokertest.TryStart(t, broker.Options{ReadOnly: []string{dir}, Properties: map[string]string{
			"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
		if err == nil || !strings.Contains(err.Error(), "unfinished result of tidemark "+command+":") {
			t.Errorf("a read-only broker after %s: %v", command, err)
		}
	}
}

func TestLogToolsReadABackup(t *testing.T) {
	for _, topic := range []string{"01-empty", "06-transactions", "07-compacted", "11-legacy-mixed",
		"12-relative-overflow"} {
		source, dir := filepath.Join("../../../../test/golden/data", topic, "dir", topic+"-0"), t.TempDir()
		w, err := backup.Dir{FS: vfs.OS(), Path: dir}.OpenWriter("cluster", time.Now)
		must.Succeed(t, err)
		c := w.Copy(kafka.TopicPartition{Topic: topic})
		must.Succeed(t, c.Restart(kafka.UUID{1}, 0))
		segments, _ := filepath.Glob(filepath.Join(source, "*.log"))
		for _, name := range segments {
			data, err := os.ReadFile(name)
			must.Succeed(t, err)
			must.Succeed(t, c.Append(data))
		}
		expectOnBackup(t, "log ls", dir, 0, topic)
		end := must.Value(c.State()).Next
		must.Succeed(t, w.Add(&backup.Point{Topics: []*backup.Topic{{Name: topic, ID: kafka.UUID{1},
			Partitions: []*backup.Partition{{End: end, PlainEnd: end}}}}}), w.Close())
		expectOnBackup(t, "log verify", dir, 0, "this is a backup")
		address := brokertest.StartReadOnly(t, dir).Addresses()[0]
		for _, command := range []string{"log cat" + mayBePartial, "log find --time 2001-01-01"} {
			want := expectOnBackup(t, command, source, 0)
			expectOnBackup(t, command, dir, 0, want)
			expectOnBackup(t, command+" --point 1", dir, 0, want)
			expectOnBackup(t, command+" --topic "+topic+" --bootstrap-server", address, 0, want)
		}
	}
}

func TestLogToolsReadABackupAfterExpiry(t *testing.T) {
	dir := copyOfStoredBackup(t)
	w, err := backup.Dir{FS: vfs.OS(), Path: dir}.OpenWriter("cluster", time.Now)
	must.Succeed(t, err)
	_, err = w.Expire(time.Now())
	must.Succeed(t, err)
	must.Succeed(t, w.Close())
	expectOnBackup(t, "log verify", dir, 0, "OK: 3 partitions, 22 records")
	expectOnBackup(t, "log find --time earliest --topic a", dir, 0, "offset 23")
	expectOnBackup(t, "log find --time earliest --topic a --bootstrap-server",
		brokertest.StartReadOnly(t, dir).Addresses()[0], 0, "offset 23")
}
