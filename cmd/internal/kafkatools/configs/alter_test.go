package configs

import (
	"slices"
	"testing"
)

func TestSplitOutside(t *testing.T) {
	for text, want := range map[string][]string{
		"a=1,b=2": {"a=1", "b=2"}, "a=[1,2],b=3": {"a=[1,2]", "b=3"}, "a=[1,2": {"a=[1", "2"}, "a": {"a"}, "": {""},
		"a=1,,b": {"a=1", "", "b"},
	} {
		if got := splitOutside(text, ','); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
