package clientconn

import (
	"strings"
	"testing"
)

func TestReadFrame(t *testing.T) {
	const frame = "\x00\x00\x00\x01ab" // with the correlation id 1
	got, err := ReadFrame(strings.NewReader("\x00\x00\x00\x06"+frame), 1, 6, NewFrame)
	if string(got) != frame || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	for reply, want := range map[string]string{
		"HTTP/1.1 400 Bad Request":           `"HTTP/1.1"`,
		"\x00\x00\x00\x06\x00\x00\x00\x02ab": "not a Kafka response to this request",
		"\x00\x00\x00\x07" + frame + "c":     "not a Kafka response to this request",
	} {
		if _, err := ReadFrame(strings.NewReader(reply), 1, 6, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", reply, err)
		}
	}
}
