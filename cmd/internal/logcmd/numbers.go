package logcmd

import (
	"strconv"

	"tidemark/internal/offline/inspect"
)

const phrase = inspect.TerminalStyle

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
