package vfs

import (
	"math/rand/v2"
	"testing"
)

func TestSetAsideIsDurable(t *testing.T) {
	m := NewMem()
	if err := WriteFileAtomic(m, "/file", []byte("bad")); err != nil {
		t.Fatal(err)
	}
	kept, err := SetAside(m, "/file")
	if err != nil {
		t.Fatal(err)
	}
	if data, err := ReadFile(m.CrashClone(rand.New(rand.NewPCG(1, 1)), 0), kept); string(data) != "bad" {
		t.Errorf("%s after a power loss: %q, %v", kept, data, err)
	}
}
