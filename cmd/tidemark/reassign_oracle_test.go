//go:build oracle

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// featureNoise matches the offset of the metadata.
var featureNoise = regexp.MustCompile(`Epoch: \d+`)

// withRangesOf44 gives an answer of Kafka 4.3.1 the ranges that Tidemark declares.
func withRangesOf44(r proc.Result) proc.Result {
	r.Stdout = regexp.MustCompile(`(share\.version .*SupportedMaxVersion:) 1`).ReplaceAllString(r.Stdout, "$1 2")
	r.Stdout = strings.NewReplacer("SupportedMaxVersion: 4.3-IV0", "SupportedMaxVersion: 4.4-IV2",
		"only supports versions 7-30", "only supports versions 7-33").Replace(r.Stdout)
	return r
}

// playNodeScripts runs reassign.tsv and features.tsv against a broker whose log directories are dir/a and dir/b.
func playNodeScripts(t *testing.T, addr, dir string, tool func(args []string) proc.Result) (
	lines []string, results []shown,
) {
	words := strings.NewReplacer("PLAN", "--reassignment-json-file "+dir+"/file", "TOPICS",
		"--topics-to-move-json-file "+dir+"/file", "DIR", dir, "HOST", addr)
	for _, line := range append(script(t, "reassign.tsv", addr), script(t, "features.tsv", addr)...) {
		if line[1] != "" {
			mustWrite(t, dir+"/file", []byte(words.Replace(line[1])))
		}
		command, awaited, _ := strings.Cut(words.Replace(line[0]), " => ")
		command, setup := strings.CutPrefix(command, "once ")
		run := tool
		if setup {
			run = func(args []string) proc.Result { return ourTool(t, args...) }
		}
		var r proc.Result
		eventually.NoError(t, func() error {
			if r = run(strings.Fields(command)); !regexp.MustCompile(awaited).MatchString(r.Stdout) {
				return fmt.Errorf("%s: %+v", line[0], r)
			}
			return nil
		})
		if !setup {
			r.Stdout = featureNoise.ReplaceAllString(strings.ReplaceAll(r.Stdout, dir, "DIR"), "")
			lines, results = append(lines, line[0]+" "+line[1]), append(results, steady(r))
		} else if r.Exit != 0 {
			t.Fatalf("%s: %+v", line[0], r)
		}
	}
	return lines, results
}

// These commands change the node. So Kafka's tools work on Kafka and ours on Tidemark, which judges the broker too.
func TestReassignAndFeaturesAgainstKafka(t *testing.T) {
	kafka, dir := oracle.Get(t, oracle.Version), t.TempDir()
	formatOld := func() {
		mustWrite(t, dir+"/config", []byte("log.dirs="+dir+"/a,"+dir+"/b\n"))
		if r := ourTool(t, "kafka-storage", "format", "-t", oracle.ClusterID, "-r", "3.7", "-c", dir+"/config"); r.Exit != 0 {
			t.Fatalf("format: %+v", r)
		}
	}
	formatOld()
	node := kafka.Start(t, oracle.NodeOptions{Dir: dir + "/a", Properties: map[string]string{
		"log.dirs": dir + "/a," + dir + "/b", "replica.fetch.max.bytes": "1000", "replica.fetch.backoff.ms": "50"}})
	lines, theirs := playNodeScripts(t, node.Addr, dir,
		func(args []string) proc.Result { return withRangesOf44(kafka.Tool(t, args[0], args[1:]...)) })
	node.Kill(t)

	dir = t.TempDir()
	formatOld()
	p, addr := proc.Serve(t, dir+"/a,"+dir+"/b", 0, "--set", "tidemark.admin.listener=")
	oracle.WaitReady(t, p, addr)
	_, ours := playNodeScripts(t, addr, dir, func(args []string) proc.Result { return ourTool(t, args...) })
	for i, line := range lines {
		if d := cmp.Diff(theirs[i], ours[i]); d != "" {
			t.Errorf("%s (-Kafka +Tidemark):\n%s", line, d)
		}
	}
	if exit := p.Stop(t); exit != 0 {
		t.Errorf("the unregistered broker stops with status %d:\n%s", exit, proc.Tail(p.Log(), 20))
	}
}
