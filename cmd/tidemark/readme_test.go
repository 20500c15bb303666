//go:build long

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/manual"
	testnode "tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

// consoleStep matches a command after its prompt, with the lines that continue it, and then its output.
var consoleStep = regexp.MustCompile("(?m)^\\$ ((?:.*[\\\\|]\n)*.*)\n((?:[^$`\n].*\n|\n)*)")

func TestReadmeExample(t *testing.T) { followPage(t, manual.Read(t, "README.md"), 2) }

func TestGettingStarted(t *testing.T) { followPage(t, manual.Read(t, "doc/getting-started.md"), 7) }

func TestTimestampLookupsPage(t *testing.T) {
	followPage(t, manual.Read(t, "doc/timestamp-lookups.md"), 12)
}

// readOrders returns the steps that create what the examples of consumer groups assume: three orders, of which the
// group billing has read some.
func readOrders(count int) string {
	return fmt.Sprintf(`$ tidemark kafka-topics --bootstrap-server %s --create --topic orders
Created topic orders.
$ printf 'paid\nshipped\ncancelled\n' | tidemark kafka-console-producer --bootstrap-server %[1]s --topic orders
$ tidemark kafka-console-consumer --bootstrap-server %[1]s --topic orders --group billing \
    --from-beginning --max-messages %d
… Processed a total of %[2]d messages
`, defaultListen, count) + "```\n"
}

func TestReplayGuide(t *testing.T) {
	const heading = "## Replay a consumer group: reset offsets to a timestamp"
	followPage(t, readOrders(3)+manual.Under(t, "doc/guides/consumer-groups.md", heading), 6)
}

func TestConsumerLagGuide(t *testing.T) {
	followPage(t, readOrders(2)+manual.Under(t, "doc/guides/consumer-groups.md", "## Check consumer lag"), 5)
}

// followPage runs the commands of a page in a shell, in the root of the checkout, and compares their output. The broker
// of "make run" gets free ports and a temporary directory.
func followPage(t *testing.T, page string, commands int) {
	bin := t.TempDir()
	if err := os.Symlink(proc.Tidemark(t), filepath.Join(bin, "tidemark")); err != nil {
		t.Fatal(err)
	}
	n := testnode.New(t, testnode.Binary{})
	n.Standalone = true
	n.Start(t)
	local := strings.NewReplacer(defaultListen, n.Addr, "tidemark-data", n.Dir(), "bin/tidemark", "tidemark",
		"tidemark why", "tidemark why --admin "+n.AdminAddr)
	steps := consoleStep.FindAllStringSubmatch(page, -1)
	if len(steps) < commands {
		t.Fatalf("found only %d commands", len(steps))
	}
	prelude := fmt.Sprintf("set -o pipefail; exec 2>&1; cd ../..; PATH=%q:$PATH\n", bin)
	for _, step := range steps {
		got := proc.Run(t, "", "bash", "-c", prelude+local.Replace(step[1]))
		same := got.Stdout == step[2] || strings.Contains(step[2], "…") && manual.Matches(got.Stdout, step[2])
		if got.Exit != 0 || !same {
			t.Fatalf("%s\nstatus %d, got:\n%swant:\n%s", step[1], got.Exit, got.Stdout, step[2])
		}
	}
}
