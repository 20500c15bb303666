package cli

import (
	"io"

	"tidemark/internal/java/textfile"
)

// TextInput returns standard input without its byte order mark; see [textfile.NewReader]. A terminal sends no mark, and
// waiting for one would delay a short first line.
func (e *Env) TextInput() io.Reader {
	if IsTerminal(e.Stdin) {
		return e.Stdin
	}
	return textfile.NewReader(e.Stdin)
}
