//go:build oracle

package main

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// varying matches numbers of clients, random ids, times, and checksums that cover them.
var varying = regexp.MustCompile(
	`(clientId=admin(?:client)?-|directory\.id=|DirectoryId":"|Timestamp":|CreateTime: |crc: )[\w-]+`)

func steady(r proc.Result) shown {
	return shown{normal(varying.ReplaceAllString(r.Stdout, "$1")), normal(varying.ReplaceAllString(r.Stderr, "$1")),
		r.Exit}
}

// knowsOnlyKafka43 turns the output of Tidemark's tools into that of tools which cannot unregister a controller.
var knowsOnlyKafka43 = strings.NewReplacer("UnregisterController(94)", "UNKNOWN(94)", "'unregister-controller', ", "",
	"[-h]\n                     {cluster-id,unregister,unregister-controller,list-endpoints}\n                     ...",
	"[-h] {cluster-id,unregister,list-endpoints} ...")

func TestClusterToolsAgainstKafka(t *testing.T) {
	kafka := oracle.Get(t, oracle.Version)
	theirs, ours := pair.Start(t, map[string]string{"broker.rack": "r1"})
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = closed.Close()
	for _, server := range []*pair.Server{theirs, ours} {
		addresses := strings.NewReplacer("HOST", server.Addr, "CLOSED", closed.Addr().String())
		for _, line := range script(t, "cluster.tsv", server.Addr) {
			args, tool := strings.Fields(addresses.Replace(line[0])), kafka.Tool
			if args[0] == "own" {
				if server == ours {
					continue // these lines never reach a broker
				}
				args, tool = args[1:], kafka.OwnProcess
			}
			got := ourTool(t, args...)
			got.Stdout, got.Stderr = knowsOnlyKafka43.Replace(got.Stdout), knowsOnlyKafka43.Replace(got.Stderr)
			if d := cmp.Diff(steady(tool(t, args[0], args[1:]...)), steady(got)); d != "" {
				t.Errorf("%s at %s (-Kafka's tool +ours):\n%s", line[0], server.Name, d)
			}
		}
	}
}

// storageSteps are arguments of kafka-storage, "remove" with a path, or "dump" with a file for Kafka to decode.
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

func TestStorageAgainstKafka(t *testing.T) {
	kafka, dir := oracle.Get(t, oracle.Version), t.TempDir()
	const dynamic = "node.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
	for name, text := range map[string]string{
		"static":     "node.id=1\ncontroller.quorum.voters=1@localhost:9093\n",
		"node2":      "node.id=2\ncontroller.quorum.voters=2@localhost:9093\n",
		"dynamic":    dynamic,
		"advertised": dynamic + "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://127.0.0.1:9193\n",
	} {
		mustWrite(t, filepath.Join(dir, name), []byte(text+"process.roles=broker,controller\n"+
			"listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n"+
			"log.dirs="+dir+"/d/a,"+dir+"/d/b\n"))
	}
	steps := storageSteps()
	for _, line := range script(t, "storage.tsv", "") {
		steps = append(steps, strings.TrimPrefix(line[0], "kafka-storage "))
	}
	keys := regexp.MustCompile(`(salt|storedKey|serverKey)=\[[-\d, ]+\]`) // the dumps compare them
	play := func(tool func(args []string) proc.Result) []shown {
		results := make([]shown, len(steps))
		for i, step := range steps {
			switch args := strings.Fields(strings.ReplaceAll(step, "DIR", dir)); args[0] {
			case "remove":
				if err := os.RemoveAll(args[1]); err != nil {
					t.Fatal(err)
				}
			case "dump":
				dump := kafka.MustTool(t, "kafka-dump-log", "--cluster-metadata-decoder", "--files", args[1])
				results[i] = steady(proc.Result{Stdout: dump})
			default:
				r := tool(args)
				r.Stdout = keys.ReplaceAllString(r.Stdout, "$1=[hidden]")
				results[i] = steady(r)
			}
		}
		return results
	}
	theirs := play(func(args []string) proc.Result { return kafka.Tool(t, "kafka-storage", args...) })
	ours := play(func(args []string) proc.Result { return ourTool(t, append([]string{"kafka-storage"}, args...)...) })
	for i, step := range steps {
		if d := cmp.Diff(theirs[i], ours[i]); d != "" {
			t.Errorf("step %d, %s (-Kafka's tool +ours):\n%s", i, step, d)
		}
	}
}
