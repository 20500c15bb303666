//go:build dist && linux

package image

import (
	"bufio"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

// The configure script does the usual format step itself, and leaves everything else to bash.
func TestCommandsAppendedToConfigure(t *testing.T) {
	t.Parallel()
	c := create(t, spec{Env: []string{"CLUSTER_ID=fromVariable"}, Command: []string{"sleep", "1000"}}).start()
	const script, file = confluent + "configure", "/etc/kafka/kafka.properties"
	original := c.shell("cat " + script)
	format := func(id string) string {
		return "kafka-storage format --ignore-formatted -t " + id + " -c " + file + "\n"
	}
	for i, test := range []struct{ appended, call, want string }{
		{format("plain"), script, "cluster.id=plain\n"},
		{format(`"in-quotes"`), script, "cluster.id=in-quotes\n"},
		{format("$CLUSTER_ID"), script, "cluster.id=fromVariable\n"},
		{format(`"$(kafka-storage random-uuid)"`), script, `cluster.id=[\w-]{22}\n`},
		{format("$(echo computed)"), script, "cluster.id=computed\n"},
		{format("$CLUSTER_ID"), script + "; CLUSTER_ID=other " + script, "(?s)keep their id.*cluster.id=fromVariable"},
		{format("first") + format("second"), script, "(?s)keep their id.*cluster.id=first"},
		{"printf 'node.id=7\\n' >>" + file + "\n" + format("a"), script, "node.id=7"},
		{format("a") + "echo after\n", script, "(?s)after.*cluster.id=a"},
		{format("a"), ". " + script + "; echo after", "(?s)after.*cluster.id=a"},
		{format(`"$CLUSTER_ID"`), "CLUSTER_ID= " + script + "; echo status $?; exit", "(?s)id is empty.*status 1"},
	} {
		c.copyIn(script, original+test.appended)
		got := c.shell(fmt.Sprintf("export KAFKA_LOG_DIRS=/data/%d; %s; cat /data/%[1]d/meta.properties", i, test.call))
		if !regexp.MustCompile(test.want).MatchString(got) {
			t.Errorf("%s after appending %q: no match for %q in:\n%s", test.call, test.appended, test.want, got)
		}
	}
}

// BenchmarkStart measures the time from the call of a module's start script to the log line, on an empty volume.
func BenchmarkStart(all *testing.B) {
	for _, s := range sequences {
		all.Run(s.name, func(b *testing.B) {
			var times []time.Duration
			for range b.N {
				b.StopTimer()
				// The containers stay until the end, because ext4 creates files slowly after thousands were deleted.
				c := create(lasting{b, all}, spec{Env: strings.Fields(s.env + tuning), Command: []string{"bash", "-c",
					"mkfifo /data/log; echo waiting; exec " + s.path + " >/data/log"}})
				c.copyIn(s.path, s.text())
				c.start().await("waiting")
				syscall.Sync() // or the broker's first fsync would also write out the unpacked image
				times = append(times, timeScript(b, c.Root+"/data/log"))
				c.stop(syscall.SIGKILL)
			}
			slices.Sort(times)
			b.ReportMetric(times[b.N/2].Seconds()*1000, "median-ms")
		})
	}
}

// lasting leaves the cleaning up to a benchmark's parent.
type lasting struct {
	*testing.B
	parent *testing.B
}

func (l lasting) TempDir() string  { return l.parent.TempDir() }
func (l lasting) Cleanup(f func()) { l.parent.Cleanup(f) }

// timeScript opens the pipe for a script's output, which lets the script begin, and reads up to the log line.
func timeScript(b *testing.B, pipe string) time.Duration {
	before := b.Elapsed()
	b.StartTimer()
	log, err := os.Open(pipe)
	must.Succeed(b, err)
	defer log.Close()
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if strings.Contains(lines.Text(), serverStarted) {
			b.StopTimer()
			return b.Elapsed() - before
		}
	}
	b.Fatal("the container ended before the broker was ready")
	return 0
}
