package sample

import (
	"testing"
	"time"
)

func TestWrite(t *testing.T) {
	var f file
	if f.write(0) != nil || f.write(2) != nil || f.synced != 2 {
		t.Error(f)
	}
}

func TestDrain(t *testing.T) {
	f, done := file{size: 2}, make(chan struct{})
	go f.drain(done)
	select {
	case <-done:
	case <-time.After(time.Hour):
		t.Error("timeout")
	}
}

func TestClosed(t *testing.T) {
	if f := (file{closed: true}); f.write(1) == nil || f.size != 0 {
		t.Error(f)
	}
}
