// Package oracle runs Apache Kafka as the reference for tests: single-node KRaft servers on loopback, and Kafka's
// command-line tools.
//
// The jars of each version are downloaded once with Maven, into the user's cache directory or the directory in
// TIDEMARK_ORACLE. A test that needs Kafka has the build tag "oracle". It fails, and is never skipped, without JDK 25
// or, for the first download, Maven.
package oracle

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Version is the version of Kafka that Tidemark is compared with.
const Version = "4.3.2"

// Before reports whether a version is older than a release, such as "3.9" or "4.3.2".
func Before(version, release string) bool {
	return slices.Compare(versionNumbers(version), versionNumbers(release)) < 0
}

// versionNumbers returns the major, minor and patch numbers of a version. Those that are missing count as 0.
func versionNumbers(version string) []int {
	numbers := make([]int, 3)
	_, _ = fmt.Sscanf(version, "%d.%d.%d", &numbers[0], &numbers[1], &numbers[2])
	return numbers
}

// CacheEnv is the environment variable that names the cache directory.
const CacheEnv = "TIDEMARK_ORACLE"

// oldestJava is the release for the brokers that cannot run on the current one. The compiled classes must run on both.
const oldestJava = "17"

//go:embed runner/Runner.java
var runnerSource []byte

// Kafka is one version's jars and the JVM that runs its tools. It may be used by several tests at once.
type Kafka struct {
	Version   string
	libs      string   // directory of the jars
	classes   string   // directory of the compiled Runner
	toolsLog  string   // log4j settings for tools: warnings, to standard error
	serverLog string   // log4j settings for servers: all from INFO, to standard output
	options   []string // passed to every JVM
	archive   []string // the options for the archive of the classes in libs, if there is one

	mu     sync.Mutex
	runner *runner
}

var known struct {
	sync.Mutex
	kafkas map[string]*Kafka
}

// Get returns Kafka of a version, fetching its jars when the cache has none.
func Get(t testing.TB, version string) *Kafka {
	t.Helper()
	known.Lock()
	defer known.Unlock()
	if k := known.kafkas[version]; k != nil {
		return k
	}
	k, err := prepare(version)
	if err == nil && version == Version { // the other versions start too seldom to repay an archive
		err = k.useArchive(t)
	}
	if err != nil {
		t.Fatalf("NOT TESTED AGAINST KAFKA %s: %v", version, err)
	}
	if known.kafkas == nil {
		known.kafkas = make(map[string]*Kafka)
	}
	known.kafkas[version] = k
	return k
}

func prepare(version string) (*Kafka, error) {
	for _, program := range []string{"java", "javac"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("a JDK of version 25 is needed: %w", err)
		}
	}
	cache := os.Getenv(CacheEnv)
	if cache == "" {
		base, err := os.UserCacheDir()
		if err != nil {
			return nil, fmt.Errorf("cache directory: %w", err)
		}
		cache = filepath.Join(base, "tidemark-oracle")
	}
	home := filepath.Join(cache, "kafka-"+version)
	k := &Kafka{Version: version, libs: filepath.Join(home, "libs")}
	err := produceOnce(k.libs, func(dir string) error { return fetch(version, dir) })
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(append([]byte(oldestJava), runnerSource...))
	k.classes = filepath.Join(home, fmt.Sprintf("runner-%x", sum[:6]))
	if err := produceOnce(k.classes, k.compile); err != nil {
		return nil, err
	}
	k.toolsLog = filepath.Join(k.classes, "tools")
	k.serverLog = filepath.Join(k.classes, "server")
	return k, nil
}

// produceOnce makes the directory path by calling produce with a temporary one beside it, which is then renamed: it is
// complete or absent. Concurrent test processes wait for the first one instead of repeating its work.
func produceOnce(path string, produce func(dir string) error) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	lock, err := os.Create(path + ".lock")
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	dir, err := os.MkdirTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := produce(dir); err != nil {
		return err
	}
	return os.Rename(dir, path)
}

// logging holds the settings files: Kafka's own scripts log warnings of tools to standard error in this form.
var logging = map[string]string{
	"tools.log4j2":  log4j2("WARN", "SYSTEM_ERR"),
	"server.log4j2": log4j2("INFO", "SYSTEM_OUT"),
	"tools.log4j":   log4j1("WARN", "System.err"),
	"server.log4j":  log4j1("INFO", "System.out"),
}

func log4j2(level, target string) string {
	return strings.Join([]string{"appender.c.type=Console", "appender.c.name=C", "appender.c.target=" + target,
		"appender.c.layout.type=PatternLayout", "appender.c.layout.pattern=[%d] %p %m (%c)%n",
		"rootLogger.level=" + level, "rootLogger.appenderRef.c.ref=C", ""}, "\n")
}

func log4j1(level, target string) string {
	return strings.Join([]string{"log4j.rootLogger=" + level + ", C", "log4j.appender.C=org.apache.log4j.ConsoleAppender",
		"log4j.appender.C.layout=org.apache.log4j.PatternLayout",
		"log4j.appender.C.layout.ConversionPattern=[%d] %p %m (%c)%n", "log4j.appender.C.Target=" + target, ""}, "\n")
}

func (k *Kafka) compile(dir string) error {
	for name, text := range logging {
		if err := os.WriteFile(filepath.Join(dir, name+".properties"), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return k.javac(dir, "Runner.java", runnerSource)
}

// javac compiles one source file against Kafka's jars into dir.
func (k *Kafka) javac(dir, name string, text []byte, more ...string) error {
	source := filepath.Join(dir, name)
	if err := os.WriteFile(source, text, 0o644); err != nil {
		return err
	}
	path := strings.Join(append([]string{filepath.Join(k.libs, "*")}, more...), string(os.PathListSeparator))
	cmd := exec.Command("javac", "--release", oldestJava, "-proc:none", "-cp", path, "-d", dir, source)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("javac %s: %w\n%s", name, err, out)
	}
	return nil
}

// WithOptions returns a Kafka whose servers and tools get these JVM options, as from KAFKA_OPTS. Its tools run in a
// separate JVM, which ends with the test.
func (k *Kafka) WithOptions(t testing.TB, options ...string) *Kafka {
	with := &Kafka{Version: k.Version, libs: k.libs, classes: k.classes, toolsLog: k.toolsLog, serverLog: k.serverLog,
		archive: k.archive, options: options}
	t.Cleanup(func() {
		if with.runner != nil {
			with.drop(with.runner)
		}
	})
	return with
}

// quickStart are the options for a JVM that lives for seconds and runs only classes that are known to be valid.
var quickStart = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-XX:-UsePerfData",
	"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"}

// java returns the arguments of a JVM that runs a main class with the log settings given.
func (k *Kafka) java(log string, heap []string, main string, args ...string) []string {
	all := slices.Concat(quickStart, k.archive, heap, k.options)
	// The archive works only if its jars come first on the class path.
	all = append(all, "-Dlog4j2.configurationFile="+log+".log4j2.properties", "-Dlog4j2.disable.jmx=true",
		"-Dlog4j.configuration=file:"+log+".log4j.properties", "-Dfile.encoding=UTF-8",
		"--enable-native-access=ALL-UNNAMED", // otherwise Java warns on standard error when a library loads native code
		"-cp", filepath.Join(k.libs, "*")+string(os.PathListSeparator)+k.classes, main)
	return append(all, args...)
}
