package logcmd

import (
	"io"
	"os"

	"golang.org/x/sys/unix"

	"tidemark/cmd/internal/cli"
)

// output is the standard output. It remembers write errors, because a command must fail if its output was lost.
type output struct {
	io.Writer
	failed   error // the first error
	terminal bool
	width    int // columns of the terminal, 0 if unknown
}

func (w *output) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if w.failed == nil {
		w.failed = err
	}
	return n, err
}

// onTerminal reports whether a stream is a terminal that can show progress.
func onTerminal(w io.Writer) bool {
	if o, ok := w.(*output); ok {
		return o.terminal
	}
	return os.Getenv("TERM") != "dumb" && cli.IsTerminal(w)
}

// colored reports whether a stream is a terminal that wants colours.
func colored(w io.Writer) bool { return onTerminal(w) && os.Getenv("NO_COLOR") == "" }

// terminalWidth returns the number of columns, or 0 if stream is not a terminal.
func terminalWidth(stream any) int {
	file, ok := stream.(*os.File)
	if !ok {
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}
