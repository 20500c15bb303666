package eventually

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
)

// doomedTest keeps the message that would end a test.
type doomedTest struct {
	testing.TB
	message string
}

func (d *doomedTest) Fatalf(format string, args ...any) {
	d.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestWaitEndsWithTheCondition(t *testing.T) {
	attempts := 0
	True(t, "the third attempt", func() bool { attempts++; return attempts >= 3 })
	if attempts != 3 {
		t.Errorf("%d attempts, want 3", attempts)
	}
}

func TestWaitGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		doomed, ended := &doomedTest{TB: t}, make(chan struct{})
		go func() {
			defer close(ended)
			True(doomed, "a leader", func() bool { return false })
		}()
		<-ended
		if want := "gave up after 3m0s: still waiting for: a leader"; doomed.message != want {
			t.Errorf("got %q, want %q", doomed.message, want)
		}
	})
}
