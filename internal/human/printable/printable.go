// Package printable escapes control characters in untrusted text, so that it cannot manipulate the terminal or web page
// that displays it. It escapes a character as \u009b, which is also valid in a JSON string, and an invalid UTF-8 byte
// as \x9b.
package printable

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// controls reports whether r affects the surrounding text by starting an escape sequence, moving the cursor, breaking
// the line or changing the text direction. Joiners do not count, because emoji and several scripts need them.
func controls(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Line escapes all control characters, including tabs and newlines.
func Line(text string) string { return Except(text, "") }

// Except escapes all control characters except those listed in its second argument.
func Except(text, kept string) string {
	var out []byte
	done := 0 // out holds the escaped form of text[:done]
	for at := 0; at < len(text); {
		if ' ' <= text[at] && text[at] <= '~' {
			at++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[at:])
		switch {
		case r == utf8.RuneError && size == 1:
			out = fmt.Appendf(append(out, text[done:at]...), `\x%02x`, text[at])
			done = at + size
		case controls(r) && !strings.ContainsRune(kept, r):
			out = fmt.Appendf(append(out, text[done:at]...), `\u%04x`, r)
			done = at + size
		}
		at += size
	}
	if done == 0 {
		return text
	}
	return string(out) + text[done:]
}

// Writer escapes all control characters except tabs and newlines. It buffers an incomplete UTF-8 sequence until the
// rest arrives, so the last write must end with a complete character.
type Writer struct {
	Out     io.Writer
	partial string
}

// Write escapes p and writes it to Out in a single call.
func (w *Writer) Write(p []byte) (int, error) {
	if w.partial == "" && isPlain(p) {
		return w.Out.Write(p)
	}
	text := w.partial + string(p)
	end := len(text)
	for at := end - 1; at >= 0 && at > len(text)-utf8.UTFMax; at-- {
		if !utf8.FullRuneInString(text[at:]) {
			end = at
		}
	}
	w.partial = strings.Clone(text[end:])
	if _, err := io.WriteString(w.Out, Except(text[:end], "\t\n")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// IsASCIILine reports whether p has only printable ASCII. [Line] leaves such text as it is.
func IsASCIILine(p []byte) bool {
	return isPlain(p) && bytes.IndexByte(p, '\t') < 0 && bytes.IndexByte(p, '\n') < 0
}

// isPlain reports whether p has only printable ASCII, tabs and newlines. It tests eight bytes at once, because all the
// output of a command passes through it.
func isPlain(p []byte) bool {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	for len(p) > 0 {
		if len(p) >= 8 {
			// A byte below ' ' borrows, and one above '~' has or reaches the high bit.
			word := binary.LittleEndian.Uint64(p)
			if ((word-' '*ones)|(word+ones)|word)&highBits == 0 {
				p = p[8:]
				continue
			}
		}
		n := min(len(p), 8)
		for _, c := range p[:n] {
			if (c < ' ' || c > '~') && c != '\t' && c != '\n' {
				return false
			}
		}
		p = p[n:]
	}
	return true
}
