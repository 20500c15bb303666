package properties

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf16"
)

// Entry is one key with its value.
type Entry struct {
	Key, Value string
	Line       int // on which it begins, from 1
}

// Map returns the entries by key. Of a key that comes several times the last one counts.
func Map(entries []Entry) map[string]string {
	out := make(map[string]string, len(entries))
	for _, e := range entries {
		out[e.Key] = e.Value
	}
	return out
}

// Error says what is wrong with a file. It never quotes the file, which may hold passwords.
type Error struct {
	Line   int // 0: the file as a whole
	Reason string
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Reason
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Reason)
}

// blanks are what Java skips around keys and at the beginning of a line.
const blanks = " \t\f"

// Parse returns the entries of a file in their order. The error is an [*Error].
func Parse(data []byte) ([]Entry, error) {
	if encoding := wideEncoding(data); encoding != "" {
		return nil, &Error{Reason: "the file is saved as " + encoding + ": save it as UTF-8 or ISO-8859-1"}
	}
	l := lines{rest: bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))}
	if i := bytes.IndexByte(l.rest, 0); i >= 0 {
		return nil, &Error{Reason: fmt.Sprintf("the file has a zero byte at position %d: it is damaged or not a text "+
			"file", i)}
	}
	var entries []Entry
	for {
		text, line, ok := l.logical()
		if !ok {
			return entries, nil
		}
		key, value := split(text)
		e := Entry{Line: line}
		var err error
		if e.Key, err = unescape(key); err == nil {
			e.Value, err = unescape(value)
		}
		if err != nil {
			return nil, &Error{Line: line, Reason: err.Error()}
		}
		entries = append(entries, e)
	}
}

// wideEncoding names the encoding of a text whose characters take more than a byte each, by its byte order mark or by
// the zero bytes of its first two characters; "" for any other.
func wideEncoding(data []byte) string {
	for _, e := range []struct{ mark, name string }{
		{"\xff\xfe\x00\x00", "UTF-32"}, {"\x00\x00\xfe\xff", "UTF-32"}, {"\xff\xfe", "UTF-16"}, {"\xfe\xff", "UTF-16"},
	} {
		if bytes.HasPrefix(data, []byte(e.mark)) {
			return e.name
		}
	}
	if len(data) >= 4 && (data[0] == 0) != (data[1] == 0) && (data[0] == 0) == (data[2] == 0) &&
		(data[1] == 0) == (data[3] == 0) {
		return "UTF-16"
	}
	return ""
}

// lines takes a text apart.
type lines struct {
	rest   []byte
	number int // of the line taken last
}

// natural returns the next line without blanks before it and without its end: \n, \r or both.
func (l *lines) natural() (line []byte, ok bool) {
	if len(l.rest) == 0 {
		return nil, false
	}
	l.number++
	end := bytes.IndexAny(l.rest, "\r\n")
	if end < 0 {
		line, l.rest = l.rest, nil
		return bytes.TrimLeft(line, blanks), true
	}
	line = l.rest[:end]
	if bytes.HasPrefix(l.rest[end:], []byte("\r\n")) {
		end++
	}
	l.rest = l.rest[end+1:]
	return bytes.TrimLeft(line, blanks), true
}

// logical returns the next line that has an entry, with those that continue it, and the number of the first one.
func (l *lines) logical() (text []byte, number int, ok bool) {
	for {
		line, ok := l.natural()
		if !ok {
			return nil, 0, false
		}
		if len(line) == 0 || line[0] == '#' || line[0] == '!' {
			continue
		}
		number = l.number
		if !continued(line) {
			return line, number, true
		}
		// Java: the line after a lone backslash is parsed as a new line, so it can be a comment.
		if text = l.join(line); len(text) > 0 {
			return text, number, true
		}
	}
}

// join adds to a line those that continue it. It stops at once when nothing stands before the first backslash.
func (l *lines) join(line []byte) []byte {
	var text []byte
	for continued(line) {
		text = append(text, line[:len(line)-1]...)
		if len(text) == 0 {
			return nil
		}
		line, _ = l.natural()
	}
	return append(text, line...)
}

// continued reports whether a line goes on in the next one: it ends in an odd number of backslashes.
func continued(line []byte) bool {
	return (len(line)-len(bytes.TrimRight(line, `\`)))%2 == 1
}

// split separates the key from the value: at the first blank, = or : that no backslash precedes.
func split(text []byte) (key, value []byte) {
	end := 0
	for end < len(text) && !endsKey(text[end]) {
		if text[end] == '\\' {
			end++
		}
		end++
	}
	end = min(end, len(text))
	value = bytes.TrimLeft(text[end:], blanks)
	if len(value) > 0 && (value[0] == '=' || value[0] == ':') {
		value = bytes.TrimLeft(value[1:], blanks)
	}
	return text[:end], value
}

func endsKey(b byte) bool {
	switch b {
	case ' ', '\t', '\f', '=', ':':
		return true
	default:
		return false
	}
}

// unescape resolves backslashes, and makes UTF-8 of ISO-8859-1.
func unescape(text []byte) (string, error) {
	if !slices.ContainsFunc(text, func(b byte) bool { return b == '\\' || b >= 0x80 }) {
		return string(text), nil
	}
	units := make([]uint16, 0, len(text))
	for i := 0; i < len(text); i++ {
		unit := uint16(text[i])
		if text[i] == '\\' && i+1 < len(text) {
			i++
			unit = escaped(text[i])
			if text[i] == 'u' {
				digits := string(text[i+1 : min(i+5, len(text))])
				n, err := strconv.ParseUint(digits, 16, 16)
				if err != nil || len(digits) < 4 {
					return "", fmt.Errorf(`\u needs four hexadecimal digits; a backslash itself is written \\`)
				}
				unit, i = uint16(n), i+4
			}
		}
		units = append(units, unit)
	}
	return string(utf16.Decode(units)), nil
}

// escaped returns what the letter after a backslash stands for.
func escaped(letter byte) uint16 {
	switch letter {
	case 't':
		return '\t'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 'f':
		return '\f'
	default:
		return uint16(letter)
	}
}
