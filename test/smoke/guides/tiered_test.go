//go:build oracle

package guides

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/manual"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
)

// The steps around the command that combines a backup with a newer bucket.
const (
	restoreOlderFiles = `$ kill $!
$ wait $!
$ cp -a restored backup
$ tidemark serve --config restored/server.properties &
$ printf 'refunded\n' | tidemark kafka-console-producer --bootstrap-server 127.0.0.1:9092 --topic orders
$ tidemark kafka-get-offsets --bootstrap-server 127.0.0.1:9092 --topic orders --time earliest-local
orders:0:4
$ kill $!
$ wait $!
$ rm -r restored
$ cp -a backup restored
`
	readCombinedLog = `$ printf 'closed\n' | tidemark kafka-console-producer --bootstrap-server 127.0.0.1:9092 \
    --topic orders
$ tidemark kafka-console-consumer --bootstrap-server 127.0.0.1:9092 --topic orders --partition 0 \
    --offset 2 --max-messages 3
…cancelled
refunded
closed
Processed a total of 3 messages
`
)

// TestTieredGuide runs the commands of the tiered storage guides against rclone. Each part continues the one before.
func TestTieredGuide(t *testing.T) {
	const tiered, restore = "doc/guides/tiered-storage.md", "doc/guides/restore-backup.md"
	combine := regexp.MustCompile(`tidemark serve .*`).
		FindString(manual.Under(t, restore, "## Combine a backup with a newer bucket"))
	page := manual.Under(t, tiered, "## Set up tiered storage on S3") +
		manual.Under(t, restore, "## Restore from object storage") +
		restoreOlderFiles + "$ " + combine + " &\n" + readCombinedLog + "```\n" +
		manual.Under(t, tiered, "## Troubleshooting")
	binary := proc.Tidemark(t)
	t.Chdir(t.TempDir())
	ports, store := proc.FreePorts(t, 3), s3test.Rclone(t, t.TempDir())
	text := strings.NewReplacer("127.0.0.1:9092", fmt.Sprint("127.0.0.1:", ports[0]), "http://127.0.0.1:9000", store.URL,
		"127.0.0.1:9192", fmt.Sprint("127.0.0.1:", ports[2]),
		"=tester", "="+s3test.AccessKey, "=not-a-secret", "="+s3test.SecretKey, "\\\n", "").Replace(page)
	settings := regexp.MustCompile("(?s)```properties\n(.*?)```").FindStringSubmatch(text)[1]
	if err := os.WriteFile("server.properties", []byte(settings+"tidemark.admin.listener=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile("(?m)^\\$ (?:printf '(.*)' \\| )?(.*)\n((?:[^$`].*\n)*)").FindAllStringSubmatch(text, -1)
	if len(steps) < 32 {
		t.Fatalf("found only %d commands", len(steps))
	}
	var brokers []*proc.Process
	for _, step := range steps {
		input, args, want := strings.ReplaceAll(step[1], `\n`, "\n"), strings.Fields(step[2]), step[3]
		try := func() error {
			r := proc.Run(t, input, "sh", append([]string{"-c", `exec "$0" "$@" 2>&1`, binary}, args[1:]...)...)
			if r.Exit != 0 || !manual.Matches(r.Stdout, want) {
				return fmt.Errorf("%s\nstatus %d, got:\n%swant:\n%s", step[2], r.Exit, r.Stdout, want)
			}
			return nil
		}
		switch {
		case args[0] == "kill":
			brokers[len(brokers)-1].Stop(t)
			brokers = brokers[:len(brokers)-1]
		case args[0] == "wait": // Stop has waited
		case args[0] != "tidemark":
			if r := proc.Run(t, "", args[0], args[1:]...); r.Exit != 0 {
				t.Fatalf("%s: %+v", step[2], r)
			}
		case args[len(args)-1] == "&":
			moveController(t, args[3], ports[1])
			broker := proc.Start(t, "tidemark", binary, args[1:len(args)-1]...)
			mustLog(t, broker, ready)
			brokers = append(brokers, broker)
		case args[1] == "kafka-get-offsets":
			eventually.NoError(t, try)
		default:
			if err := try(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// moveController replaces the port that a restore gives the controller, which another test may have.
func moveController(t *testing.T, file string, port int) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, []byte(strings.ReplaceAll(string(text), ":9093\n", fmt.Sprint(":", port, "\n"))), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
