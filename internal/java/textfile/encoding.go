package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var (
	errUnsupported = errors.New("the text looks like UTF-32, or UTF-16 without a byte order mark: save it as UTF-8")
	errCorrupt     = errors.New("the text begins as UTF-16 but is truncated or mixes encodings: save it as UTF-8")
)

// headBytes is the length of two characters in UTF-16, and of one in UTF-32.
const headBytes = 4

// IsWide reports whether data begins like UTF-16 or UTF-32.
func IsWide(data []byte) bool { return hasUTF16Mark(data) || isUnsupported(data) }

func hasUTF16Mark(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
}

// isUnsupported reports whether zeros alternate with the first characters. A single zero may be a separator, and zeros
// among other control characters are binary data.
func isUnsupported(data []byte) bool {
	head := data[:min(len(data), headBytes)]
	zeros := bytes.Count(head, []byte{0})
	return zeros >= 2 && zeros < len(head) && !bytes.ContainsFunc(head, func(c rune) bool { return c > 0 && c < '\t' })
}

// NewReader returns a reader that strips the byte order mark and converts UTF-16 to UTF-8. Line endings are unchanged.
// Each line is returned as soon as it arrives, so the input can be a terminal.
func NewReader(in io.Reader) io.Reader { return &reader{in: bufio.NewReader(in)} }

type reader struct {
	in      *bufio.Reader
	decoded io.Reader // nil before the first Read
}

func (r *reader) Read(p []byte) (int, error) {
	if r.decoded != nil {
		return r.decoded.Read(p)
	}
	head, err := r.in.Peek(1)
	if err != nil {
		return 0, err
	}
	for err == nil && len(head) < headBytes && (r.in.Buffered() > len(head) || !bytes.ContainsAny(head, "\r\n")) {
		head, err = r.in.Peek(len(head) + 1)
	}
	decoder := unicode.BOMOverride(transform.Nop)
	switch {
	case isUnsupported(head):
		return 0, errUnsupported
	case hasUTF16Mark(head):
		r.decoded = transform.NewReader(r.in, transform.Chain(decoder, rejectReplaced{}))
	case len(head) < len("\ufeff"): // the decoder would wait for more
		r.decoded = r.in
	default:
		r.decoded = transform.NewReader(r.in, decoder)
	}
	return r.decoded.Read(p)
}

// rejectReplaced fails at the replacement character, with which the decoder hides invalid input.
type rejectReplaced struct{ transform.NopResetter }

func (rejectReplaced) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	valid, _, found := bytes.Cut(src, []byte("\ufffd"))
	if written, read, err = transform.Nop.Transform(dst, valid, atEOF); err == nil && found {
		err = errCorrupt
	}
	return written, read, err
}
