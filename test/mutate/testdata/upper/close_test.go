package upper

import (
	"testing"
	"time"

	"tidemark/test/mutate/testdata/lower"
)

func TestClose(t *testing.T) {
	done := make(chan struct{})
	new(lower.File).Close(done)
	select {
	case <-done:
	case <-time.After(time.Hour):
		t.Error("timeout")
	}
}
