//go:build oracle

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// Kafka's start script takes -daemon and leaves all other arguments to the class kafka.Kafka.
func TestServerStartAgainstKafka(t *testing.T) {
	kafka, home, ports := oracle.Get(t, oracle.Version), t.TempDir(), proc.FreePorts(t, 3)
	file := home + "/server.properties"
	mustWrite(t, file, fmt.Appendf(nil, "process.roles=broker,controller\nnode.id=1\nlog.dirs=%s/data\n"+
		"listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d\ncontroller.listener.names=CONTROLLER\n"+
		"controller.quorum.voters=1@127.0.0.1:%[3]d\ntidemark.admin.listener=\n", home, ports[0], ports[1]))
	for _, line := range script(t, "server_start.tsv", "") {
		args := strings.Split(strings.NewReplacer("NODE", file, "EMPTY", "").Replace(line[0]), " ")
		theirs, ours := kafka.Tool(t, "kafka.Kafka", args[1:]...), ourTool(t, args...)
		if strings.HasPrefix(theirs.Stderr, "[") { // the JVM for tools logs to the other stream than a server
			theirs.Stdout, theirs.Stderr = theirs.Stderr, theirs.Stdout
		}
		if d := cmp.Diff(withHelp(theirs), withHelp(ours)); d != "" {
			t.Errorf("%s (-Kafka +Tidemark):\n%s", line[0], d)
		}
	}

	kafka.MustTool(t, "kafka-storage", "format", "-t", oracle.ClusterID, "-c", file)
	addr := fmt.Sprint("127.0.0.1:", ports[2])
	override := []string{"--override", fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d", addr, ports[1])}
	serve := func(status int, program string, args ...string) string {
		p := proc.Start(t, "server", program, append(args, override...)...)
		awaitText(t, "Kafka Server started", p.Log)
		p.WaitListening(t, addr)
		out, code := callJoined(t, "serve", "--check", "--config", file, "--set", override[1])
		if code != 0 || !strings.HasSuffix(out, " has stopped\n") {
			t.Errorf("serve --check beside %s: status %d:\n%s", program, code, out)
		}
		if got := p.Stop(t); got != status {
			t.Errorf("%s: exit status %d after SIGTERM, want %d", program, got, status)
		}
		return regexp.MustCompile(`INFO .*Kafka Server started.*`).FindString(p.Log())
	}
	// The two statuses differ on purpose; see doc/reference/compatibility.md.
	theirs := serve(143, "java", kafka.ServerArgs(file, 256)...)
	if ours := serve(0, proc.Tidemark(t), "kafka-server-start", file); ours != theirs {
		t.Errorf("got %q, want %q", ours, theirs)
	}
}

func withHelp(r proc.Result) shown {
	lines := func(text string) []string { return toolboxLines(logTime.ReplaceAllString(text, "[TIME]")) }
	return shown{lines(r.Stdout), lines(r.Stderr), r.Exit}
}
