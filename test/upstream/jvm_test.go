//go:build oracle

package upstream

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// testTimeout replaces the timeouts of Kafka's tests, which are too short for a busy machine.
const testTimeout = 10 * time.Minute

// isolated starts a command with only a loopback network and with a tmpfs as its working directory. Its child processes
// end with it.
var isolated = []string{"--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec",
	`ip link set lo up; hostname localhost; mount -t tmpfs tmpfs "$PWD"; cd "$PWD"; exec "$@"`, "sh"}

// A jvm runs one class after another, because loading Kafka's classes costs more than most tests. Its process starts on
// first use.
type jvm struct {
	args                []string
	workDir, resultsDir string

	cmd      *exec.Cmd
	requests io.Writer
	events   *bufio.Scanner
	logPath  string
}

func newJVM(t *testing.T, resultsDir string) *jvm {
	modules := readLines(t, "jars.txt")
	for i, module := range modules {
		modules[i] = strings.ReplaceAll(module, "KAFKA", oracle.Version)
	}
	sources, err := filepath.Abs("java")
	check(t, err)
	adapter, jars := oracle.Get(t, oracle.Version).BuildProject(t, sources, modules)
	classPath := []string{sources, adapter, jars}
	if *againstKafka {
		slices.Reverse(classPath)
	}
	// Mockito would otherwise attach to its JVM by the process id, which is the same in all namespaces.
	mockito, _ := filepath.Glob(filepath.Join(filepath.Dir(jars), "mockito-core-*.jar"))
	if len(mockito) != 1 {
		t.Fatalf("want one jar of Mockito, got %v", mockito)
	}
	j := &jvm{workDir: t.TempDir(), resultsDir: resultsDir}
	j.args = slices.Concat(isolated, []string{"java", "-Xmx1g", "-Xmn96m", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-XX:TieredStopAtLevel=1", "-XX:ReservedCodeCacheSize=160m", "-XX:+DisplayVMOutputToStderr",
		// The verifier would reject tests for the supertypes that the adapter's classes lack.
		"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote",
		"--add-opens=java.base/java.lang=ALL-UNNAMED", "--add-opens=java.base/java.util=ALL-UNNAMED",
		"--add-opens=java.base/java.nio=ALL-UNNAMED", "--add-opens=java.base/java.time=ALL-UNNAMED",
		"-Djava.io.tmpdir=" + j.workDir, "-Dtidemark.binary=" + proc.Tidemark(t),
		"-Dlog4j2.configurationFile=" + filepath.Join(sources, "log4j2.properties"), "-Dlog4j2.disable.jmx=true",
		"-Djunit.jupiter.execution.timeout.mode=disabled", "-Djunit.jupiter.extensions.autodetection.enabled=true",
		"-javaagent:" + mockito[0], "-cp", strings.Join(classPath, ":"), "tidemark.upstream.Runner", resultsDir})
	return j
}

func (j *jvm) start(t *testing.T) {
	log, err := os.CreateTemp(j.resultsDir, "jvm-*.log")
	check(t, err)
	defer log.Close()
	cmd := exec.Command("unshare", j.args...)
	cmd.Dir, cmd.Stderr = j.workDir, log
	j.requests, err = cmd.StdinPipe()
	check(t, err)
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	j.cmd, j.events, j.logPath = cmd, bufio.NewScanner(stdout), log.Name()
}

func (j *jvm) stop() {
	if j.cmd != nil {
		_ = j.cmd.Process.Kill() // It may have exited already.
		_ = j.cmd.Wait()
		j.cmd = nil
	}
}

// run runs the tests of a class, except for those in leaveOut. It returns false if a test hung or ended the JVM, so
// that the remaining tests need another call.
func (j *jvm) run(t *testing.T, class string, leaveOut []string, report func(event)) bool {
	if j.cmd == nil {
		j.start(t)
	}
	process := j.cmd.Process
	watchdog := time.AfterFunc(testTimeout, func() { _ = process.Kill() })
	defer watchdog.Stop()
	_, _ = fmt.Fprintln(j.requests, class, strings.Join(leaveOut, " ")) // An exit is reported below.
	running := wholeClass
	for j.events.Scan() {
		watchdog.Reset(testTimeout)
		fields := strings.Split(j.events.Text(), "\t")
		if len(fields) != 3 {
			t.Logf("JVM: %s", j.events.Text())
			continue
		}
		switch e := (event{fields[0], fields[1], fields[2]}); e.Kind {
		case started:
			running = e.Test
		case finished:
			if e.Detail != "" { // Leaked threads would fail the next class.
				j.stop()
			}
			return true
		default:
			running = wholeClass
			report(e)
		}
	}
	j.stop()
	report(event{failed, running, fmt.Sprintf("the JVM exited, or hung for %v; see %s", testTimeout, j.logPath)})
	return running == wholeClass
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
