package oracle

import (
	"path/filepath"
	"slices"
	"testing"

	"tidemark/test/harness/proc"
)

// App starts a main class of Kafka Streams or Kafka Connect, or a source file that uses them: then main is the path of
// a .java file. Their jars are fetched when the cache has none. The process ends with the test.
func (k *Kafka) App(t testing.TB, name, main string, args ...string) *proc.Process {
	t.Helper()
	libs := filepath.Join(filepath.Dir(k.libs), "apps")
	err := produceOnce(libs, func(dir string) error {
		return copyJars(dir, []string{"org.apache.kafka:kafka-streams:" + k.Version,
			"org.apache.kafka:connect-runtime:" + k.Version, "org.apache.kafka:connect-file:" + k.Version,
			"org.apache.logging.log4j:log4j-slf4j-impl:2.25.1", "org.apache.logging.log4j:log4j-core:2.25.1"})
	})
	if err != nil {
		t.Fatalf("NOT TESTED WITH APPLICATIONS OF KAFKA %s: %v", k.Version, err)
	}
	var jvm []string
	if filepath.Ext(main) == ".java" {
		jvm = []string{"--add-exports", "jdk.compiler/com.sun.tools.javac.launcher=ALL-UNNAMED"}
		args = append([]string{main}, args...)
		main = "com.sun.tools.javac.launcher.SourceLauncher"
	}
	with := &Kafka{libs: libs, classes: k.classes}
	return proc.Start(t, name, "java", with.java(k.serverLog, append(jvm, "-Xmx256m"), "Runner",
		append([]string{"guard", main}, args...)...)...)
}

// RunWithKafka08 runs a Java source file with the Scala clients of Kafka 0.8, whose jars it caches beside those of k.
func (k *Kafka) RunWithKafka08(t testing.TB, source string, args ...string) proc.Result {
	t.Helper()
	libs := filepath.Join(filepath.Dir(k.libs), "clients-0.8.2.2")
	err := produceOnce(libs, func(dir string) error {
		return copyJars(dir, []string{"org.apache.kafka:kafka_2.11:0.8.2.2"})
	})
	if err != nil {
		t.Fatalf("NOT TESTED WITH THE CLIENTS OF KAFKA 0.8: %v", err)
	}
	return proc.Run(t, "", "java", slices.Concat(quickStart, []string{"-cp", filepath.Join(libs, "*"),
		"-Dlog4j.configuration=file:" + k.toolsLog + ".log4j.properties", source}, args)...)
}
