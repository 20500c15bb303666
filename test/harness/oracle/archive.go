package oracle

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// classID matches the number that a JVM gives each line of its list of classes. The numbers of two lists would collide.
var classID = regexp.MustCompile(`(?m) id: \d+$`)

// useArchive lets every JVM map Kafka's classes from an archive, which saves a third of the CPU time of a server's
// start. A JVM that cannot use the archive, for example after an upgrade of Java, reads the jars as before.
func (k *Kafka) useArchive(t testing.TB) error {
	const name = "classes.jsa"
	home := filepath.Join(filepath.Dir(k.libs), "archive")
	err := produceOnce(home, func(dir string) error {
		list := filepath.Join(t.TempDir(), "classes")
		if err := os.WriteFile(list, k.loadedClasses(t), 0o644); err != nil {
			return err
		}
		cmd := exec.Command("java", "-Xshare:dump", "-XX:SharedClassListFile="+list,
			"-XX:SharedArchiveFile="+filepath.Join(dir, name), "-cp", filepath.Join(k.libs, "*"))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("java -Xshare:dump: %w\n%s", err, out)
		}
		return nil
	})
	k.archive = []string{"-XX:SharedArchiveFile=" + filepath.Join(home, name), "-Xlog:cds*=off"}
	return err
}

// loadedClasses lists the classes that a server and the tools load in a short life.
func (k *Kafka) loadedClasses(t testing.TB) (list []byte) {
	dir := t.TempDir()
	listing := k.WithOptions(t, "-XX:DumpLoadedClassList="+filepath.Join(dir, "%p"))
	n := listing.Start(t, NodeOptions{})
	topic := []string{"--bootstrap-server", n.Addr, "--topic", "a"}
	listing.MustTool(t, "kafka-topics", append(topic, "--create")...)
	listing.ToolInput(t, "one\n", "kafka-console-producer", topic...)
	listing.MustTool(t, "kafka-console-consumer", append(topic, "--from-beginning", "--max-messages", "1")...)
	n.Stop(t)
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			t.Fatal(err)
		}
		// The JVM of the tools still runs, so its last line may be incomplete.
		list = append(list, classID.ReplaceAll(text[:bytes.LastIndexByte(text, '\n')+1], nil)...)
	}
	return list
}
