package relay

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"tidemark/internal/offline/verify"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
)

// file is one file of a partition directory.
type file struct {
	size int64
	sum  string
}

// listFiles reads every partition's directory, by path relative to the directories' parent. It leaves out the indexes
// of the last segment.
func (rl *Relay) listFiles() map[string]file {
	rl.T.Helper()
	out := make(map[string]file)
	for _, folder := range rl.PartitionDirs() {
		names := rl.FileNames(folder)
		last := ""
		for _, name := range names {
			if strings.HasSuffix(name, ".log") {
				last = max(last, name)
			}
		}
		for _, name := range names {
			if strings.HasSuffix(name, "index") && name > last[:min(20, len(last))] {
				continue // a start may change it, and Kafka makes it 10 MiB long
			}
			b, err := os.ReadFile(filepath.Join(folder, name))
			if errors.Is(err, fs.ErrNotExist) {
				continue // the server that runs has just renamed or removed it
			}
			must.Succeed(rl.T, err)
			out[filepath.Join(filepath.Base(folder), name)] = file{size: int64(len(b)), sum: fmt.Sprintf("%x", sha256.Sum256(b))}
		}
	}
	return out
}

// PartitionDirs returns the partition directories, except deleted ones.
func (rl *Relay) PartitionDirs() []string {
	rl.T.Helper()
	var out []string
	for _, dir := range rl.Node.Dirs() {
		entries, err := os.ReadDir(dir)
		must.Succeed(rl.T, err)
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), "-stray") {
				rl.T.Errorf("%s was taken for a stray", e.Name())
			}
			if e.IsDir() && !strings.HasSuffix(e.Name(), "-delete") && e.Name() != "__cluster_metadata-0" {
				out = append(out, filepath.Join(dir, e.Name()))
			}
		}
	}
	return out
}

// FileNames lists the files in a directory.
func (rl *Relay) FileNames(folder string) []string {
	rl.T.Helper()
	entries, err := os.ReadDir(folder)
	must.Succeed(rl.T, err)
	var out []string
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out
}

// checkUntouched compares the files before and after startup. Startup must never rewrite a .log file, and after a clean
// shutdown it must not rewrite the indexes of an inactive segment either.
func (rl *Relay) checkUntouched() {
	rl.T.Helper()
	if rl.files == nil {
		return
	}
	now := rl.listFiles()
	for name, before := range rl.files {
		if strings.HasPrefix(name, "__") {
			continue // the coordinators append to theirs
		}
		got, ok := now[name]
		kind := filepath.Ext(name)
		index := slices.Contains([]string{".index", ".timeindex", ".txnindex"}, kind)
		if kind != ".log" && kind != ".metadata" && !(index && rl.clean) {
			continue
		}
		if !ok {
			rl.T.Errorf("%s is gone after the start", name)
		} else if got.sum != before.sum {
			rl.T.Errorf("%s was changed by the start: %d bytes, were %d", name, got.size, before.size)
		}
	}
}

var (
	// complaint matches Kafka's errors, and its warnings about the contents of a log directory.
	complaint = regexp.MustCompile(`(?i)^\[[^]]*\] (ERROR|FATAL) |^\[[^]]*\] WARN .*(corrupt|invalid|mismatch|orphan|` +
		`trunc|stray|rebuild|recover|segment|snapshot|epoch|inconsisten|unexpected|fail)`)
	// harmless matches errors that are unrelated to stored data. For example, Kafka before 4.1 logs a rejected batch.
	harmless = regexp.MustCompile(`Exceptionally slow|disconnected|Unable to register|Unable to send a heartbeat|` +
		`NotControllerException|OutOfOrderSequenceException|TOPIC_ALREADY_EXISTS|Unloaded transaction metadata|` +
		`STALE_BROKER_EPOCH|Execution of UpdateImage.* not the correct coordinator|` +
		`Failed to complete initial ACL load process`) // 3.7 says so at each stop
	existingSnapshot = regexp.MustCompile(`Not generating snapshot \S+ because it already exists`)
	ourComplaint     = regexp.MustCompile(`level=(ERROR|WARN) `)
)

// checkLogOutput reads the server's log. The line after a complaint has the details, such as the first line of a Java
// error.
func (rl *Relay) checkLogOutput(s *Broker) {
	rl.T.Helper()
	lines := strings.Split(rl.Node.Log(), "\n")
	for i, line := range lines[:len(lines)-1] {
		if s.Kafka && rl.kafkaComplains(line, lines[i+1]) || !s.Kafka && rl.tidemarkComplains(line) {
			rl.T.Errorf("logged: %s\n%s", line, lines[i+1])
		}
	}
}

func (rl *Relay) kafkaComplains(line, next string) bool {
	if strings.Contains(line, "] ERROR ") && len(oracle.Errors(line+"\n"+next)) == 0 {
		return false
	}
	if strings.HasPrefix(rl.Kafka.Version, "3.4.") && existingSnapshot.MatchString(line) {
		return false // this release replays the log past a snapshot that it has already written
	}
	return complaint.MatchString(line) && !harmless.MatchString(line) && !harmless.MatchString(next) &&
		!slices.ContainsFunc(rl.AllowedErrors, func(text string) bool { return strings.Contains(line, text) })
}

func (rl *Relay) tidemarkComplains(line string) bool {
	return ourComplaint.MatchString(line) && (rl.Expected == nil || !rl.Expected.MatchString(line))
}

// decoders maps each internal topic to the kafka-dump-log option that decodes its records.
var decoders = map[string]string{
	"__cluster_metadata-": "--cluster-metadata-decoder",
	"__consumer_offsets-": "--offsets-decoder", "__transaction_state-": "--transaction-log-decoder",
}

// dump has Kafka's tool read every segment and, after a clean shutdown, check every index.
func (rl *Relay) dump(l Leg) {
	rl.T.Helper()
	paths := make(map[string][]string) // by what is to be done with them
	for _, folder := range append(rl.PartitionDirs(), filepath.Join(rl.Node.Dir(), "__cluster_metadata-0")) {
		for _, name := range rl.FileNames(folder) {
			path := filepath.Join(folder, name)
			switch kind := filepath.Ext(name); kind {
			case ".log", ".checkpoint":
				paths[decoder(folder)] = append(paths[decoder(folder)], path)
			case ".index", ".timeindex":
				if rl.leavesMetadataUntrimmed(l) && filepath.Base(folder) == "__cluster_metadata-0" {
					continue
				}
				paths["indexes"] = append(paths["indexes"], path)
			case ".txnindex", ".snapshot":
				paths["others"] = append(paths["others"], path)
			}
		}
	}
	for _, option := range append(slices.Collect(maps.Values(decoders)), "--deep-iteration") {
		rl.dumpFiles(paths[option], "--deep-iteration", option)
	}
	rl.dumpFiles(paths["others"])
	if rl.clean {
		rl.dumpFiles(paths["indexes"], "--index-sanity-check")
		if !rl.oldIndexes {
			rl.dumpFiles(paths["indexes"], "--verify-index-only")
			rl.dumpFiles(paths["indexes"])
		}
		var expected []verify.Kind
		if rl.oldIndexes && rl.Compacts { // that cleaner writes one entry for all that it keeps of a buffer
			expected = append(expected, verify.IndexSparse)
		}
		ledger.VerifyFilesExcept(rl.T, expected, rl.Node.Dirs()...)
		rl.offlineTools()
	}
}

// leavesMetadataUntrimmed reports whether the indexes of the metadata log keep their preallocated size after a clean
// shutdown. Since 4.3.2, Kafka trims only those of the other partitions.
func (rl *Relay) leavesMetadataUntrimmed(l Leg) bool {
	return l.Kafka && !oracle.Before(rl.Kafka.Version, "4.3.2")
}

// decoder returns the kafka-dump-log option for a partition directory.
func decoder(folder string) string {
	for prefix, option := range decoders {
		if strings.HasPrefix(filepath.Base(folder), prefix) {
			return option
		}
	}
	return "--deep-iteration"
}

// bad matches the words with which kafka-dump-log reports a problem.
var bad = regexp.MustCompile(`(?i)isvalid: false|mismatch|error|exception|not found|corrupt|could not|skipping|` +
	`non.?consecutive|unknown|invalid`)

// firstOffset matches the tool's remark on every segment that does not begin at offset 0.
var firstOffset = regexp.MustCompile(`Non-consecutive offsets in .*\n  -1 is followed by \d+\n`)

// gaps matches the tool's remarks on a segment in which compaction left offsets out, or a batch without records.
var gaps = regexp.MustCompile(`Non-consecutive offsets in .*\n(?:  -?\d+ is followed by \d+\n)+|` +
	`Found timestamp mismatch in .*\n(?:  Index timestamp: \d+, log timestamp: -1\n)+`)

// dumpFiles runs kafka-dump-log and checks its output, because the tool exits with 0 whatever it finds.
func (rl *Relay) dumpFiles(files []string, options ...string) {
	rl.T.Helper()
	if len(files) == 0 {
		return
	}
	r := rl.Kafka.Tool(rl.T, "kafka-dump-log", append([]string{"--files", strings.Join(files, ",")}, options...)...)
	expected := firstOffset
	if rl.Compacts {
		expected = gaps
	}
	if complaints := expected.ReplaceAllString(r.Stderr, ""); r.Exit != 0 || complaints != "" {
		rl.T.Errorf("dump %q: exit status %d: %s", options, r.Exit, complaints)
	}
	dumped, current := 0, ""
	for line := range strings.SplitSeq(r.Stdout, "\n") {
		if name, ok := strings.CutPrefix(line, "Dumping "); ok {
			dumped, current = dumped+1, name
		} else if !strings.HasPrefix(line, "|") && bad.MatchString(line) {
			rl.T.Errorf("dump %q of %s: %s", options, current, line)
		}
	}
	if dumped != len(files) {
		rl.T.Errorf("dump %q: %d of %d files", options, dumped, len(files))
	}
}
