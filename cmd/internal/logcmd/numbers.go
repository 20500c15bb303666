package logcmd

import (
	"strconv"

	"tidemark/internal/inspect"
)

const phrase = inspect.TerminalStyle

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
