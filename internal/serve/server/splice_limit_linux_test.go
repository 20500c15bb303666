package server

import (
	"slices"
	"testing"
)

func TestNoSpliceUnderOldGVisor(t *testing.T) {
	for release, want := range map[[2]int]int32{{4, 4}: 0, {4, 14}: maxPipes, {6, 1}: maxPipes} {
		atLeast := func(major, minor int) bool { return slices.Compare(release[:], []int{major, minor}) >= 0 }
		if got := pipeLimit(1<<20, atLeast); got != want {
			t.Errorf("Linux %v gets %d pipes, want %d", release, got, want)
		}
	}
}
