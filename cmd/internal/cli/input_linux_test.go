package cli

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"tidemark/test/harness/must"
)

func TestShortLineOnATerminalNeedsNoMoreInput(t *testing.T) {
	keyboard := must.Value(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0))
	defer keyboard.Close()
	must.Succeed(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number := must.Value(unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN))
	terminal := must.Value(os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0))
	defer terminal.Close()
	must.Value(keyboard.WriteString("a\nlater\n")) // a terminal returns one line for each read
	env, line := &Env{Stdin: terminal}, make([]byte, 100)
	if n := must.Value(env.TextInput().Read(line)); string(line[:n]) != "a\n" {
		t.Errorf("got %q", line[:n])
	}
}
