package printable

import (
	"slices"
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	const words = "Tromsø שלום 👩\u200d🔬 می\u200cشود 1\u202f000 \\ \ufffd"
	for text, want := range map[string]string{
		words:                                   words,
		"a\x1b[2J\x7f\u009b\u0085":              `a\u001b[2J\u007f\u009b\u0085`,
		"\t\r\n\u2028\u2029":                    `\u0009\u000d\u000a\u2028\u2029`,
		"\u202a\u202eb\u2066\u2069\u200f\u061c": `\u202a\u202eb\u2066\u2069\u200f\u061c`,
		"\x9b1m\xe2\x80":                        `\x9b1m\xe2\x80`,
	} {
		if got := Line(text); got != want {
			t.Errorf("%q becomes %q, want %s", text, got, want)
		}
	}
}

func TestWriterJoinsCharactersAcrossWrites(t *testing.T) {
	const text, want = "ø\t🌊\u009b\u202e\xe2\x80ø\r\n", "ø\t🌊" + `\u009b\u202e\xe2\x80ø\u000d` + "\n"
	for size := 1; size <= len(text); size++ {
		var out strings.Builder
		w := Writer{Out: &out}
		for part := range slices.Chunk([]byte(text), size) {
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		if out.String() != want {
			t.Errorf("in parts of %d bytes: %q", size, out.String())
		}
	}
}

func TestWriterEscapesEachByteAtEachPosition(t *testing.T) {
	for c := range 256 {
		for at := range 18 {
			text := []byte("~ plain and ~ text ~\n")
			text[at] = byte(c)
			var got strings.Builder
			if _, err := (&Writer{Out: &got}).Write(text); err != nil || got.String() != Except(string(text), "\t\n") {
				t.Fatalf("%q became %q (%v)", text, got.String(), err)
			}
		}
	}
}
