package logcmd

import (
	"strconv"

	"tidemark/internal/human"
)

const phrase = human.TerminalStyle

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
