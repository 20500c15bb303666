//go:build dist && linux

package dist

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tidemark/test/harness/eventually"
)

// ending is a way in which the program "owner" of testdata starts a broker, and how that program then ends.
type ending struct {
	way    string
	signal syscall.Signal // 0 if none is sent
	group  bool           // the signal goes to the process group, as Ctrl-C does
}

var endings = []ending{
	{"plain", syscall.SIGKILL, false}, {"plain", syscall.SIGKILL, true}, {"plain", syscall.SIGINT, true},
	{"starting", syscall.SIGKILL, false}, {"starting", syscall.SIGINT, true}, {"forget", 0, false},
}

func (p project) testEndings(t *testing.T, endings []ending) {
	for _, e := range endings {
		t.Run(fmt.Sprint(e.way, " ", e.signal, " ", e.group), func(t *testing.T) { p.testEnding(t, e) })
	}
}

func (p project) testEnding(t *testing.T, e ending) {
	temporary := t.TempDir()
	owner := p.with("TMPDIR="+temporary).command(p.interpreter, "owner"+p.extension, e.way)
	owner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, held, err := os.Pipe() // stays open after the owner's end, for its forked child
	check(t, err)
	defer input.Close()
	defer held.Close()
	owner.Stdin = input
	output, err := owner.StdoutPipe()
	check(t, err)
	check(t, owner.Start())
	defer func() { _, _ = owner.Process.Kill(), owner.Wait() }() // until then it is a zombie
	_, err = bufio.NewReader(output).ReadString('\n')
	check(t, err)
	target := owner.Process.Pid
	if e.signal != 0 {
		eventually.NoError(t, func() error { // Java unlinks the log file only after it has started the broker
			if left := leftIn(t, temporary); len(left) != 2 {
				return fmt.Errorf("want a directory and a broker, found %q", left)
			}
			return nil
		})
		if e.group {
			target = -target
		}
		check(t, syscall.Kill(target, e.signal))
	}
	waitUntilClean(t, temporary)
}

// leftIn returns the files in a directory, and the command lines that name it.
func leftIn(t *testing.T, dir string) []string {
	t.Helper()
	left, err := filepath.Glob(dir + "/*")
	check(t, err)
	processes, err := filepath.Glob("/proc/[0-9]*/cmdline")
	check(t, err)
	for _, name := range processes {
		if line, err := os.ReadFile(name); err == nil && strings.Contains(string(line), dir) {
			left = append(left, string(line))
		}
	}
	return left
}

func waitUntilClean(t *testing.T, dir string) {
	t.Helper()
	eventually.NoError(t, func() error {
		if left := leftIn(t, dir); len(left) > 0 {
			return fmt.Errorf("left behind: %q", left)
		}
		return nil
	})
}
