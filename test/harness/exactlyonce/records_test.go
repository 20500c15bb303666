package exactlyonce

import "testing"

func TestCompare(t *testing.T) {
	for name, c := range map[string]struct {
		output map[string]int
		valid  bool
	}{
		"each once":     {map[string]int{"a 1": 1, "b 1": 1, "end": 1}, true},
		"missing":       {map[string]int{"a 1": 1, "end": 1}, false},
		"duplicate":     {map[string]int{"a 1": 2, "b 1": 1, "end": 1}, false},
		"without input": {map[string]int{"a 1": 1, "b 1": 1, "a 2": 1, "end": 1}, false},
	} {
		r := &records{copies: map[string]map[string]int{InputTopic: {"1": 1}, OutputTopic: c.output}}
		if err := r.compare([]string{"a", "b"}, []string{"end"}); (err == nil) != c.valid {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
