//go:build dist && linux

package image

import (
	"os"
	"strings"
	"syscall"
	"testing"
)

// composeServices returns the names and variables of the services in the project's own compose file.
func composeServices(t *testing.T) (names []string, variables map[string][]string) {
	text, err := os.ReadFile("../../packaging/image/compose.yaml")
	must(t, err)
	variables = map[string][]string{}
	for line := range strings.SplitSeq(string(text), "\n") {
		if variable, ok := strings.CutPrefix(line, "      - "); ok {
			variables[names[len(names)-1]] = append(variables[names[len(names)-1]], variable)
		} else if strings.HasPrefix(line, "  ") && !strings.HasPrefix(line, "   ") {
			names = append(names, strings.Trim(line, " :"))
		}
	}
	return names, variables
}

// TestComposeCluster runs the containers in one network namespace, where they cannot all have an admin port.
func TestComposeCluster(t *testing.T) {
	t.Parallel()
	names, variables := composeServices(t)
	shared, nodes := newNetwork(t), map[string]*container{}
	for _, name := range names {
		nodes[name] = create(t, spec{Names: append([]string{name}, names...),
			Env: append(variables[name], "TIDEMARK_ADMIN_LISTENER=127.0.0.1:0")})
		nodes[name].network = shared
		nodes[name].start()
	}
	for _, c := range nodes {
		c.ready()
	}
	const orders = " --bootstrap-server localhost:9192 --topic orders"
	client := nodes["kafka2"]
	client.shell("kafka-topics --create --replica-assignment 1:2:3" + orders)
	client.shell("echo hello | kafka-console-producer" + orders)
	if status := nodes["kafka1"].stop(syscall.SIGTERM); status != 0 {
		t.Errorf("the leader stopped with status %d", status)
	}
	got := client.shell("kafka-console-consumer --from-beginning --max-messages 1" + orders)
	if !strings.Contains(got, "hello\n") {
		t.Errorf("without the leader, the consumer printed %q", got)
	}
}
