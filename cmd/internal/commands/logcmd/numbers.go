package logcmd

import (
	"strconv"

	"tidemark/internal/human"
)

// numFmt formats numbers and counts for the terminal.
const numFmt = human.TerminalStyle

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
