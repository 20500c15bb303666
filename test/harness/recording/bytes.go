package recording

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strconv"
)

// Bytes is binary data whose strings stay searchable in a recording. A byte that is not plain text is written as %XX,
// and a long run of zeros as %(COUNT).
type Bytes []byte

const minZeroRun = 4

// MarshalText implements [encoding.TextMarshaler].
func (b Bytes) MarshalText() ([]byte, error) {
	var text []byte
	for len(b) > 0 {
		n := 1
		switch c, zeros := b[0], len(b)-len(bytes.TrimLeft(b, "\x00")); {
		case zeros >= minZeroRun:
			text, n = fmt.Appendf(text, "%%(%d)", zeros), zeros
		case c < ' ' || c > '~' || c == '%':
			text = hex.AppendEncode(append(text, '%'), b[:1])
		default:
			text = append(text, c)
		}
		b = b[n:]
	}
	return text, nil
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (b *Bytes) UnmarshalText(text []byte) error {
	var data []byte
	for {
		plain, rest, escaped := bytes.Cut(text, []byte("%"))
		data = append(data, plain...)
		var err error
		switch {
		case !escaped:
			*b = data
			return nil
		case len(rest) < 2:
			err = hex.ErrLength
		case rest[0] == '(':
			count, after, _ := bytes.Cut(rest[1:], []byte(")"))
			var zeros uint64
			if zeros, err = strconv.ParseUint(string(count), 10, 31); err == nil {
				data, text = append(data, make([]byte, zeros)...), after
			}
		default:
			data, err = hex.AppendDecode(data, rest[:2])
			text = rest[2:]
		}
		if err != nil {
			return fmt.Errorf("invalid escape sequence: %w", err)
		}
	}
}
