package upper

import "testing"

func TestNegative(t *testing.T) {
	if got := clamp(-1); got != 0 {
		t.Error(got)
	}
}
