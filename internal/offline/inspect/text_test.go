package inspect

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestTextHasTheJSONOfTheStandardLibrary(t *testing.T) {
	var everyRune []byte
	for r := range rune(0x11000) {
		everyRune = utf8.AppendRune(everyRune, r)
	}
	for i, text := range []Text{nil, {}, everyRune, everyRune[:129], Text("\xe2\x80"), Text("\u2029"), Text("a\u2027"),
		Text(strings.Repeat("\x00", 300))} {
		var standard any
		switch {
		case !utf8.Valid(text):
			standard = map[string][]byte{"base64": text}
		case text != nil:
			standard = string(text)
		}
		want, err := json.Marshal(standard)
		if got := text.AppendJSON(nil); err != nil || !bytes.Equal(got, want) || len(got) > text.MaxJSONSize() {
			t.Errorf("text %d: got %.80s with a bound of %d bytes, want %.80s (%v)", i, got, text.MaxJSONSize(), want, err)
		}
	}
}
