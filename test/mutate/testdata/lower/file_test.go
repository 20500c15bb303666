package lower

import "testing"

func TestWrite(t *testing.T) {
	var f File
	if f.Write() != nil || f.Syncs != 1 {
		t.Error(f)
	}
}

func TestRename(t *testing.T) {
	var f File
	if f.Rename() != nil || f.Syncs == 0 {
		t.Error(f)
	}
}
