//go:build oracle || long

package main

import (
	"os"
	"testing"

	"tidemark/test/harness/proc"
)

func TestMain(m *testing.M) {
	code := m.Run()
	proc.RemoveTidemark()
	os.Exit(code)
}
