package oracle

import (
	"archive/zip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tidemark/test/harness/proc"
)

// classes are the main classes of the scripts in the newest Kafka.
var classes = map[string]string{
	"kafka-acls":                 "org.apache.kafka.tools.AclCommand",
	"kafka-broker-api-versions":  "org.apache.kafka.tools.BrokerApiVersionsCommand",
	"kafka-cluster":              "org.apache.kafka.tools.ClusterTool",
	"kafka-configs":              "org.apache.kafka.tools.ConfigCommand",
	"kafka-console-consumer":     "org.apache.kafka.tools.consumer.ConsoleConsumer",
	"kafka-console-producer":     "org.apache.kafka.tools.ConsoleProducer",
	"kafka-consumer-groups":      "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"kafka-consumer-perf-test":   "org.apache.kafka.tools.ConsumerPerformance",
	"kafka-delegation-tokens":    "org.apache.kafka.tools.DelegationTokenCommand",
	"kafka-delete-records":       "org.apache.kafka.tools.DeleteRecordsCommand",
	"kafka-dump-log":             "org.apache.kafka.tools.DumpLogSegments",
	"kafka-features":             "org.apache.kafka.tools.FeatureCommand",
	"kafka-get-offsets":          "org.apache.kafka.tools.GetOffsetShell",
	"kafka-groups":               "org.apache.kafka.tools.GroupsCommand",
	"kafka-leader-election":      "org.apache.kafka.tools.LeaderElectionCommand",
	"kafka-log-dirs":             "org.apache.kafka.tools.LogDirsCommand",
	"kafka-metadata-quorum":      "org.apache.kafka.tools.MetadataQuorumCommand",
	"kafka-producer-perf-test":   "org.apache.kafka.tools.ProducerPerformance",
	"kafka-reassign-partitions":  "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
	"kafka-replica-verification": "org.apache.kafka.tools.ReplicaVerificationTool",
	"kafka-storage":              "org.apache.kafka.tools.StorageTool",
	"kafka-topics":               "org.apache.kafka.tools.TopicCommand",
	"kafka-transactions":         "org.apache.kafka.tools.TransactionsCommand",
	"kafka-verifiable-consumer":  "org.apache.kafka.tools.VerifiableConsumer",
	"kafka-verifiable-producer":  "org.apache.kafka.tools.VerifiableProducer",

	"kafka-client-metrics":            "org.apache.kafka.tools.ClientMetricsCommand",
	"kafka-e2e-latency":               "org.apache.kafka.tools.EndToEndLatency",
	"kafka-metadata-shell":            "org.apache.kafka.shell.MetadataShell", // see [Kafka.Shell]
	"loaded-metadata-shell":           "Runner$LoadedShell",
	"kafka-console-share-consumer":    "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
	"kafka-share-consumer-perf-test":  "org.apache.kafka.tools.ShareConsumerPerformance",
	"kafka-share-groups":              "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
	"kafka-streams-groups":            "org.apache.kafka.tools.streams.StreamsGroupCommand",
	"kafka-verifiable-share-consumer": "org.apache.kafka.tools.VerifiableShareConsumer",
	"kafka-streams-application-reset": "org.apache.kafka.tools.StreamsResetter",
}

// mainClasses returns the names that a script's class has in any version, the newest first. Kafka has moved its tools
// out of two Scala packages one by one. Any other name is treated as a class name.
func mainClasses(name string) []string {
	class, ok := classes[name]
	if !ok {
		return []string{name}
	}
	short := class[strings.LastIndexByte(class, '.')+1:]
	return []string{class, "kafka.admin." + short, "kafka.tools." + short}
}

// mainClass returns the one of [mainClasses] that this version has, or else the newest.
func (k *Kafka) mainClass(name string) string {
	candidates := mainClasses(name)
	jars, _ := filepath.Glob(filepath.Join(k.libs, "kafka*.jar"))
	for _, class := range candidates {
		if slices.ContainsFunc(jars, func(jar string) bool { return hasClass(jar, class) }) {
			return class
		}
	}
	return candidates[0]
}

func hasClass(jar, class string) bool {
	archive, err := zip.OpenReader(jar)
	if err != nil {
		return false
	}
	defer archive.Close()
	file := strings.ReplaceAll(class, ".", "/") + ".class"
	return slices.ContainsFunc(archive.File, func(f *zip.File) bool { return f.Name == file })
}

// Tool runs one of Kafka's command lines by its script's name ("kafka-topics") or by a class name, in the JVM that
// all calls share: a call costs tens of milliseconds instead of two seconds.
func (k *Kafka) Tool(t testing.TB, name string, args ...string) proc.Result {
	t.Helper()
	return k.ToolInput(t, "", name, args...)
}

// ToolInput is Tool with text on standard input.
func (k *Kafka) ToolInput(t testing.TB, stdin, name string, args ...string) proc.Result {
	t.Helper()
	r, err := k.start()
	if err != nil {
		t.Fatal(err)
	}
	result, err := r.call(mainClasses(name), args, stdin)
	if err != nil {
		k.drop(r)
		t.Fatalf("%s %q: %v", name, args, err)
	}
	if result.Exit == 127 {
		t.Fatalf("%s %q: %s", name, args, result.Stderr)
	}
	return result
}

// MustTool is Tool for calls that must succeed; it returns standard output.
func (k *Kafka) MustTool(t testing.TB, name string, args ...string) string {
	t.Helper()
	r := k.Tool(t, name, args...)
	if r.Exit != 0 {
		t.Fatalf("%s %q: exit status %d\n%s%s", name, args, r.Exit, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// OwnProcess runs a tool in a JVM of its own: for measuring it, and for tools that must see a signal.
func (k *Kafka) OwnProcess(t testing.TB, name string, args ...string) proc.Result {
	t.Helper()
	result := proc.Run(t, "", "java", k.JavaArgs(name, args...)...)
	if strings.Contains(result.Stderr, "Could not find or load main class") {
		t.Fatalf("%s %q: %+v", name, args, result)
	}
	return result
}

// JavaArgs returns the arguments with which java runs a tool, for a test that starts it itself.
func (k *Kafka) JavaArgs(name string, args ...string) []string {
	return k.java(k.toolsLog, []string{"-Xmx256m"}, k.mainClass(name), args...)
}

// runner is the JVM that runs tools.
type runner struct {
	stdin io.WriteCloser

	mu      sync.Mutex // guards the fields below and writes to stdin
	next    int32
	waiting map[int32]chan proc.Result // nil once the JVM has ended
}

func (k *Kafka) start() (*runner, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.runner != nil {
		return k.runner, nil
	}
	// With direct encoders, log4j flushes apart from writing, so one call can get the line of another.
	options := []string{"-Xmx512m", "-Xms64m", "-Dlog4j2.enableDirectEncoders=false"}
	cmd := exec.Command("java", k.java(k.toolsLog, options, "Runner", "tools")...)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the JVM for tools: %w", err)
	}
	r := &runner{stdin: stdin, waiting: make(map[int32]chan proc.Result)}
	go r.read(stdout, cmd)
	k.runner = r
	return r, nil
}

// drop forgets a JVM that no longer responds, and ends it.
func (k *Kafka) drop(r *runner) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.runner == r {
		k.runner = nil
	}
	r.stdin.Close()
}

func (r *runner) call(names, args []string, stdin string) (proc.Result, error) {
	answer := make(chan proc.Result, 1)
	r.mu.Lock()
	if r.waiting == nil {
		r.mu.Unlock()
		return proc.Result{}, errors.New("the JVM for tools has ended")
	}
	r.next++
	id := r.next
	r.waiting[id] = answer
	_, err := r.stdin.Write(encodeCall(id, names, args, stdin))
	r.mu.Unlock()
	if err != nil {
		return proc.Result{}, fmt.Errorf("write to the JVM for tools: %w", err)
	}
	select {
	case result, ok := <-answer:
		if !ok {
			return result, errors.New("the JVM for tools ended during the call")
		}
		return result, nil
	case <-time.After(proc.Timeout):
		return proc.Result{}, fmt.Errorf("no end within %v", proc.Timeout)
	}
}

func encodeCall(id int32, names, args []string, stdin string) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(id))
	for _, list := range [][]string{names, args} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(list)))
		for _, s := range list {
			b = binary.BigEndian.AppendUint32(b, uint32(len(s)))
			b = append(b, s...)
		}
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(stdin)))
	return append(b, stdin...)
}

func (r *runner) read(stdout io.Reader, cmd *exec.Cmd) {
	for {
		id, result, err := decodeResult(stdout)
		r.mu.Lock()
		if err != nil {
			for _, answer := range r.waiting {
				close(answer)
			}
			r.waiting = nil
			r.mu.Unlock()
			_ = cmd.Wait() // how the JVM ended is of no interest
			return
		}
		if answer := r.waiting[id]; answer != nil {
			delete(r.waiting, id)
			answer <- result
		}
		r.mu.Unlock()
	}
}

func decodeResult(in io.Reader) (id int32, result proc.Result, err error) {
	var head struct{ ID, Exit int32 }
	if err := binary.Read(in, binary.BigEndian, &head); err != nil {
		return 0, result, err
	}
	result.Exit = int(head.Exit)
	for _, text := range []*string{&result.Stdout, &result.Stderr} {
		var n uint32
		if err := binary.Read(in, binary.BigEndian, &n); err != nil {
			return 0, result, err
		}
		b := make([]byte, n)
		if _, err := io.ReadFull(in, b); err != nil {
			return 0, result, err
		}
		*text = string(b)
	}
	return head.ID, result, nil
}
