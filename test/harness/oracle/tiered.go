package oracle

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/proc"
)

const aivenVersion = "1.0.0"

//go:embed runner/Plugin.java
var pluginSource []byte

//go:embed runner/CountingStorage.java
var countingSource []byte

// TieredStorage returns the settings of a node that keeps remote segments in dir, using the storage plug-in of Kafka's
// own tests. Segments are uploaded and deleted within a second.
func (k *Kafka) TieredStorage(t testing.TB, dir string) map[string]string {
	t.Helper()
	libs := filepath.Join(filepath.Dir(k.libs), "tiered")
	err := produceOnce(libs, func(to string) error {
		// The server has all the dependencies of the test classes.
		return copyJars(to, []string{"org.apache.kafka:kafka-storage:" + k.Version + ":test"}, "*:*")
	})
	if err != nil {
		t.Fatalf("NOT TESTED WITH TIERED STORAGE OF KAFKA %s: %v", k.Version, err)
	}
	settings := quickTiers("org.apache.kafka.server.log.remote.storage.LocalTieredStorage", libs)
	settings["rsm.config.dir"] = dir
	return settings
}

// AivenStorage returns the settings of a node that keeps remote segments under root, using Aiven's plug-in. Tidemark
// accepts the same settings. Segments are uploaded and deleted within a second. The remote log metadata topic has one
// partition with one replica, and is reached over the PLAINTEXT listener.
func (k *Kafka) AivenStorage(t testing.TB, root string) map[string]string {
	t.Helper()
	settings := quickTiers("io.aiven.kafka.tieredstorage.RemoteStorageManager", k.aivenLibs(t))
	settings["rsm.config.storage.backend.class"] = "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage"
	settings["rsm.config.storage.root"] = root
	settings["rsm.config.chunk.size"] = "4194304"
	return settings
}

// CountingStorage returns settings that, on top of those of [Kafka.AivenStorage], make the plug-in add a line to a file
// for each download, with the number of its bytes.
func (k *Kafka) CountingStorage(t testing.TB, file string) map[string]string {
	t.Helper()
	jars := filepath.Join(k.aivenLibs(t), "*")
	classes := filepath.Join(filepath.Dir(k.libs), fmt.Sprintf("counting-%.6x", sha256.Sum256(countingSource)))
	compile := func(dir string) error { return k.javac(dir, "CountingStorage.java", countingSource, jars) }
	if err := produceOnce(classes, compile); err != nil {
		t.Fatal(err)
	}
	return map[string]string{
		"remote.log.storage.manager.class.path": jars + string(os.PathListSeparator) + classes,
		"rsm.config.storage.backend.class":      "CountingStorage",
		"rsm.config.storage.counts.file":        file,
	}
}

// aivenLibs returns the directory with the jars of the plug-in.
func (k *Kafka) aivenLibs(t testing.TB) string {
	t.Helper()
	libs := filepath.Join(filepath.Dir(k.libs), "aiven-"+aivenVersion)
	err := produceOnce(libs, func(to string) error {
		const module = "io.aiven:tiered-storage-for-apache-kafka-"
		// The plug-in must share these modules with the server, whose class loader would prefer the plug-in's copy.
		return copyJars(to, []string{module + "core:" + aivenVersion, module + "storage-filesystem:" + aivenVersion},
			allKafkaModules, "org.slf4j:*")
	})
	if err != nil {
		t.Fatalf("NOT TESTED WITH AIVEN'S PLUG-IN: %v", err)
	}
	return libs
}

func quickTiers(class, libs string) map[string]string {
	return map[string]string{
		"remote.log.storage.system.enable":                                 "true",
		"remote.log.storage.manager.class.name":                            class,
		"remote.log.storage.manager.class.path":                            filepath.Join(libs, "*"),
		"remote.log.metadata.manager.listener.name":                        "PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.replication.factor":         "1",
		"rlmm.config.remote.log.metadata.topic.min.isr":                    "1",
		"rlmm.config.remote.log.metadata.topic.num.partitions":             "1",
		"rlmm.config.remote.log.metadata.initialization.retry.interval.ms": "200",
		"remote.log.manager.task.interval.ms":                              "300",
		"log.retention.check.interval.ms":                                  "300",
		"log.initial.task.delay.ms":                                        "300",
	}
}

// AivenPlugin gives commands to the plug-in alone, without a broker, and returns a line for each. It takes the keys of
// settings that begin with "rsm.config.". runner/Plugin.java describes the commands.
func (k *Kafka) AivenPlugin(t testing.TB, settings map[string]string, commands []string) []string {
	t.Helper()
	classes := filepath.Join(filepath.Dir(k.libs), fmt.Sprintf("plugin-%.6x", sha256.Sum256(pluginSource)))
	compile := func(dir string) error { return k.javac(dir, "Plugin.java", pluginSource) }
	if err := produceOnce(classes, compile); err != nil {
		t.Fatal(err)
	}
	var args []string
	for key, value := range settings {
		if own, ok := strings.CutPrefix(key, "rsm.config."); ok {
			args = append(args, own+"="+value)
		}
	}
	with := &Kafka{libs: k.libs, archive: k.archive,
		classes: classes + string(os.PathListSeparator) + filepath.Join(k.aivenLibs(t), "*")}
	args = with.java(k.toolsLog, []string{"-Xmx256m"}, "Plugin", args...)
	r := proc.Run(t, strings.Join(commands, "\n"), "java", args...)
	lines := strings.Split(strings.TrimSuffix(r.Stdout, "\n"), "\n")
	if r.Exit != 0 || len(lines) != len(commands) {
		t.Fatalf("the plug-in ends with status %d after %d of %d commands:\n%s", r.Exit, len(lines), len(commands),
			r.Stderr)
	}
	return lines
}
