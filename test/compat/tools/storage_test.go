package tools

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/recording"
)

// storageSteps are arguments of kafka-storage, "remove" with a path, or "dump" with a file to decode.
func storageSteps() []string {
	steps := []string{
		"info -c DIR/missing", "info -c DIR/static", "format -c DIR/static -t one -s", "format -c DIR/dynamic -t one",
		"format --config DIR/static --cluster-id=one",
		"dump DIR/d/a/bootstrap.checkpoint", "info -c DIR/static", "format -c DIR/static -t one",
		"format -c DIR/static -t one -g", "format -c DIR/static -t two -g", "format -c DIR/node2 -t one -g",
		"remove DIR/d/b/meta.properties", "info -c DIR/static", "format -c DIR/static -t one --ignore-formatted",
	}
	for _, file := range []string{"dynamic", "advertised"} {
		steps = append(steps, "remove DIR/d", "format -t one --standalone -c DIR/"+file,
			"dump DIR/d/a/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint")
	}
	for _, release := range strings.Fields("3.3 3.7 3.9 4.0-IV0 4.0-IV1 4.0-IV2 4.0.1 4.1-IV0 4.1 4.2-IV0 4.2") {
		steps = append(steps, "remove DIR/d", "format -c DIR/static -t one -r "+release, "dump DIR/d/b/bootstrap.checkpoint")
	}
	return append(steps, "remove DIR/d")
}

var (
	// formatNoise matches random IDs, times, and the checksums that cover them.
	formatNoise = regexp.MustCompile(`(directory\.id=|DirectoryId":"|Timestamp":|CreateTime: |crc: )[\w-]+`)
	// scramKeys matches the secrets that only Kafka's tool prints. In a live run, the dumps compare them.
	scramKeys       = regexp.MustCompile(`(salt|storedKey|serverKey)=\[[-\d, ]+\]`)
	dumpedSCRAMKeys = regexp.MustCompile(`("(?:salt|storedKey|serverKey)":")[^"]+`)
)

func storageLines(text string) []string {
	return commonLines(scramKeys.ReplaceAllString(formatNoise.ReplaceAllString(text, "$1"), "$1=[hidden]"))
}

// anyDirectoryOrder masks the order of the two log directories, and which of them an error names. Both depend on the
// hash codes of their temporary paths.
func anyDirectoryOrder(o output) output {
	o.Err = o.replace(regexp.MustCompile(`DIR/d/[ab]`), "DIR/d/?").Err
	return o.sorted()
}

// The two tools run one after the other in the same directories.
func TestStorageTool(t *testing.T) {
	c := newComparison(t, nil)
	c.mask = maskWith(storageLines)
	const dynamic = "node.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
	for name, text := range map[string]string{
		"static":     "node.id=1\ncontroller.quorum.voters=1@localhost:9093\n",
		"node2":      "node.id=2\ncontroller.quorum.voters=2@localhost:9093\n",
		"dynamic":    dynamic,
		"advertised": dynamic + "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://127.0.0.1:9193\n",
	} {
		c.writeFile(name, text+"process.roles=broker,controller\n"+
			"listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n"+
			"log.dirs="+c.dir+"/d/a,"+c.dir+"/d/b\n")
	}
	steps := storageSteps()
	for _, line := range readScript(t, "storage.tsv") {
		steps = append(steps, strings.TrimPrefix(line, "kafka-storage "))
	}
	runSteps := func(run func(command) output) []output {
		results := make([]output, len(steps))
		for i, step := range steps {
			if path, ok := strings.CutPrefix(step, "remove DIR"); ok {
				if err := os.RemoveAll(c.dir + path); err != nil {
					t.Fatal(err)
				}
			} else if path, ok := strings.CutPrefix(step, "dump "); ok {
				if results[i] = run(parse("kafka-dump-log --cluster-metadata-decoder --files " + path)); results[i].Exit != 0 {
					t.Fatalf("%s: %+v", step, results[i])
				}
			} else {
				results[i] = run(parse("kafka-storage " + step))
			}
		}
		return results
	}
	want := runSteps(c.reference)
	got := runSteps(func(cmd command) output {
		if cmd.has("kafka-dump-log") { // in a live run, Kafka decodes what Tidemark's tool has written
			return c.output(cmd, kafkaTool, c.tidemark)
		}
		return c.output(cmd, tidemarkTool, c.tidemark)
	})
	for i, step := range steps {
		if !recording.Live && strings.HasPrefix(step, "format") {
			want[i], got[i] = anyDirectoryOrder(want[i]), anyDirectoryOrder(got[i])
		}
		if !recording.Live { // Tidemark's kafka-dump-log has decoded the file, and it hides secrets
			want[i] = want[i].replace(dumpedSCRAMKeys, "$1(redacted)")
		}
		if d := diff(kafkaTool.name, tidemarkTool.name, want[i], got[i]); d != "" {
			t.Errorf("step %d, %s\n%s", i, step, d)
		}
	}
}
