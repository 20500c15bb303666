package oldconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"
)

// File returns the content of the file, in the ASCII that both Java and Tidemark read. heading is its first line.
func (s Server) File(heading string) []byte {
	text := []byte("# " + heading + "\n")
	for _, key := range slices.Sorted(maps.Keys(s.Written)) {
		text = fmt.Appendf(text, "%s=%s\n", escape(key, " =:#!"), escape(s.Written[key], ""))
	}
	return text
}

// escape writes a key or a value. special lists the printable characters that would end it.
func escape(text, special string) (out []byte) {
	for i, r := range text {
		switch {
		case r == '\\' || r == ' ' && i == 0 || strings.ContainsRune(special, r):
			out = append(out, '\\', byte(r))
		case r == '\n':
			out = append(out, `\n`...)
		case r < ' ' || r > '~':
			for _, unit := range utf16.AppendRune(nil, r) {
				out = fmt.Appendf(out, `\u%04X`, unit)
			}
		default:
			out = append(out, byte(r))
		}
	}
	return out
}
