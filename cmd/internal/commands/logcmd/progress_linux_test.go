package logcmd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"tidemark/cmd/internal/cli"
	"tidemark/test/golden"
)

// TestLogProgress runs commands on a terminal. Each must show a progress bar and still print its output.
func TestLogProgress(t *testing.T) {
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "1") // must turn off colours but not the bar
	dir := golden.Load(t, "10-crash-flip-middle-segment").TreePath(t, golden.Before)
	for command, want := range map[string]string{
		"cat":    "\t2026-", // a record's time
		"verify": "wrong-checksum", "txns": "last stable offset", "stats": "lookups", "repair": "would: ",
		"ls --scan": "10-crash-flip-middle-segment-0", "export -o " + t.TempDir(): "1 corrupt part skipped",
		"report -o " + t.TempDir() + "/r.html": "r.html: 1 partition",
		"top":                                  "START OF KEY", "export --format parquet -o " + t.TempDir(): ".parquet: ",
	} {
		text := onPseudoTerminal(t, append([]string{"log"}, append(strings.Fields(command), dir)...))
		name, _, _ := strings.Cut(command, " ")
		if !strings.Contains(text, want) {
			t.Errorf("%s: no %q in the output:\n%s", command, want, text)
		}
		if !strings.Contains(text, name+" 0.0 b / 12.8 KiB") || strings.Contains(text, "\x1b[3") {
			t.Errorf("%s: no progress, or colours:\n%q", command, text)
		}
	}
}

func TestRawValuesAreEscapedOnATerminal(t *testing.T) {
	client, cluster := brokerWithTopics(t, 1, "orders")
	record := &kgo.Record{Topic: "orders", Value: []byte("\x1b]0;x")}
	if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, term := range []string{"xterm", "dumb"} {
		t.Setenv("TERM", term)
		if got := onPseudoTerminal(t, strings.Fields("log cat --format raw"+cluster)); !strings.Contains(got, `\u001b]0;x`) {
			t.Errorf("%s: got %q", term, got)
		}
	}
}

// onPseudoTerminal runs a command on a pseudo-terminal and returns all that it wrote.
func onPseudoTerminal(t *testing.T, args []string) string {
	t.Helper()
	terminal, end := pseudoTerminal(t)
	sent := make(chan string)
	go func() {
		data, _ := io.ReadAll(terminal) // ends with an error: the other end is closed
		sent <- string(data)
	}()
	run(t, &cli.Env{Stdin: strings.NewReader(""), Stdout: end, Stderr: end, Now: time.Now}, args)
	if err := end.Close(); err != nil {
		t.Fatal(err)
	}
	return <-sent
}

func pseudoTerminal(t *testing.T) (terminal, end *os.File) {
	t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = terminal.Close() })
	fd := int(terminal.Fd())
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 160}); err != nil {
		t.Fatal(err)
	}
	if end, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	return terminal, end
}

func TestProgressOfAClusterCountsOffsets(t *testing.T) {
	t.Setenv("TERM", "xterm")
	client, cluster := brokerWithTopics(t, 1, "orders")
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("paid")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, order := range catOrders {
		text := onPseudoTerminal(t, strings.Fields("log cat --sort "+order+cluster))
		if !strings.Contains(text, " / 1 offsets") || !strings.Contains(text, "\tpaid") {
			t.Errorf("--sort %s: no progress, or no record:\n%q", order, text)
		}
	}
}
