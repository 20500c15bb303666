package inspect

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"slices"
	"unicode/utf8"
)

// Text holds a key, value or header. In JSON, valid UTF-8 becomes a string, other bytes become {"base64": "…"}, and nil
// becomes null.
type Text []byte

const base64Open, base64Close = `{"base64":"`, `"}`

// MarshalJSON returns the result of [Text.AppendJSON].
func (t Text) MarshalJSON() ([]byte, error) { return t.AppendJSON(nil), nil }

// AppendJSON appends a string, an object or null. A string has the escapes of [json.Marshal].
func (t Text) AppendJSON(out []byte) []byte {
	if t == nil {
		return append(out, "null"...)
	}
	if !utf8.Valid(t) {
		out = base64.StdEncoding.AppendEncode(append(out, base64Open...), t)
		return append(out, base64Close...)
	}
	out = append(out, '"')
	for {
		before, after, found := bytes.Cut(t, separatorPrefix)
		out = appendEscaped(out, before)
		if !found {
			return append(out, '"')
		}
		switch after[0] {
		case "\u2028"[2]:
			out = append(out, `\u2028`...)
		case "\u2029"[2]:
			out = append(out, `\u2029`...)
		default:
			out = append(append(out, separatorPrefix...), after[0])
		}
		t = after[1:]
	}
}

// MaxJSONSize returns a close upper bound for the capacity that [Text.AppendJSON] needs.
func (t Text) MaxJSONSize() int {
	if !utf8.Valid(t) {
		return len(base64Open) + base64.StdEncoding.EncodedLen(len(t)) + len(base64Close)
	}
	size := len("null") + bytes.Count(t, separatorPrefix)*(len(`\u2028`)-len("\u2028"))
	for _, c := range t {
		size += int(byteEscapes[c] >> escapeLengthShift)
	}
	return size
}

// separatorPrefix begins U+2028 and U+2029, the only characters outside ASCII that are escaped.
var separatorPrefix = []byte("\u2028"[:2])

const escapeLengthShift = 56

// byteEscapes holds the text that stands for each byte in a JSON string, in little-endian order, with its length in the
// top byte. With it, escaping needs no branch, which matters because values that are JSON are full of quotes.
var byteEscapes = func() (table [256]uint64) {
	for c := range table {
		text := []byte{byte(c)}
		if c < utf8.RuneSelf {
			quoted, _ := json.Marshal(string(text)) // a string always has an encoding
			text = quoted[1 : len(quoted)-1]
		}
		var word [8]byte
		copy(word[:], text)
		table[c] = binary.LittleEndian.Uint64(word[:]) | uint64(len(text))<<escapeLengthShift
	}
	return table
}()

func appendEscaped(out, text []byte) []byte {
	const chunkBytes = 128
	var escaped [chunkBytes * 8]byte
	for chunk := range slices.Chunk(text, chunkBytes) {
		n := 0
		for _, c := range chunk {
			word := byteEscapes[c]
			binary.LittleEndian.PutUint64(escaped[n:], word)
			n += int(word >> escapeLengthShift)
		}
		out = append(out, escaped[:n]...)
	}
	return out
}
