package tools

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/recording"
)

func TestServerStart(t *testing.T) {
	c := newComparison(t, nil)
	b := c.tidemark
	listeners := func(addr string) string { return "listeners=PLAINTEXT://" + addr + ",CONTROLLER://" + b.ControllerAddr }
	file := c.writeFile("node", fmt.Sprintf("process.roles=broker,controller\nnode.id=1\nlog.dirs=%s/data\n%s\n"+
		"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@%s\ntidemark.admin.listener=\n",
		c.dir, listeners(b.Addr), b.ControllerAddr))
	c.mask = func(_ command, tool tool, r proc.Result) output {
		if tool.java && strings.HasPrefix(r.Stderr, "[") { // the JVM for tools logs to standard error, unlike a server
			r.Stdout, r.Stderr = r.Stderr, r.Stdout
		}
		return newOutput(r, toolboxLines)
	}
	c.runScript("server_start.tsv")

	c.mustRun(parse("kafka-storage format -c DIR/node -t "+oracle.ClusterID), kafkaTool, b)
	override := listeners(b.secondAddr)
	serve := func(status int, program string, args ...string) string {
		p := proc.Start(t, "server", program, append(args, "--override", override)...)
		awaitOutput(t, p, "Kafka Server started")
		p.WaitListening(t, b.secondAddr)
		r := proc.Run(t, "", proc.Tidemark(t), "serve", "--check", "--config", file, "--set", override)
		if r.Exit != 0 || !strings.HasSuffix(r.Stderr+r.Stdout, " has stopped\n") {
			t.Errorf("serve --check beside %s: %+v", program, r)
		}
		if got := p.Stop(t); got != status {
			t.Errorf("%s: exit status %d after SIGTERM, want %d", program, got, status)
		}
		return regexp.MustCompile(`INFO .*Kafka Server started.*`).FindString(p.Log())
	}
	// The two statuses differ on purpose: after SIGTERM, Tidemark exits with 0 instead of 143.
	want := recording.Value(t, c.recording, "the log line of a start", func() string {
		return serve(143, "java", c.java.ServerArgs(file, 256)...)
	})
	if got := serve(0, proc.Tidemark(t), "kafka-server-start", file); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
