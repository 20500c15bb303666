package lint

import (
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"tidemark/test/harness/must"
)

// These limits apply to machine code that is compiled more than once, in percent of the module's distinct code.
const (
	maxRepeatedPerType = 6
	maxRepeatedInTotal = 42
)

// Go compiles the methods of a generic type again in every package that can reach the type, even through private
// fields. The linker drops the copies, so they only show in the build time.
func TestGenericCodeIsNotCompiledRepeatedly(t *testing.T) {
	distinct, repeated := compiledCode(t)
	if distinct == 0 || len(repeated) == 0 {
		t.Fatal(`found no generic code in the output of "go tool nm"`)
	}
	total := 0
	for name, size := range repeated {
		total += size
		if percent := 100 * size / distinct; percent > maxRepeatedPerType {
			t.Errorf("copies of %s add %d%% to the compiled code, want at most %d%%: turn its methods into functions, "+
				"or remove its type parameters", name, percent, maxRepeatedPerType)
		}
	}
	if percent := 100 * total / distinct; percent > maxRepeatedInTotal {
		t.Errorf("copies of generic code add %d%% to the compiled code, want at most %d%%", percent, maxRepeatedInTotal)
	}
}

// compiledCode returns the size of the distinct functions in the module's part of the binary, and the size of their
// further copies by generic type or function.
func compiledCode(t *testing.T) (distinct int, repeated map[string]int) {
	nm := exec.Command("go", "tool", "nm", "-size", "-sort=none")
	for _, p := range list(t, "-deps", "-export", "./cmd/tidemark") {
		if _, ours := below(p.ImportPath); ours {
			nm.Args = append(nm.Args, p.Export)
		}
	}
	seen, repeated := make(map[string]bool), make(map[string]int)
	for line := range strings.Lines(string(must.Value(nm.Output()))) {
		columns, symbol, isCode := strings.Cut(line, " T ")
		size, err := strconv.Atoi(columns[strings.LastIndexByte(columns, ' ')+1:])
		if !isCode || err != nil {
			continue
		}
		if !seen[symbol] {
			seen[symbol] = true
			distinct += size
		} else if name, _, generic := strings.Cut(symbol, "["); generic {
			repeated[strings.Replace(name, "(*", "", 1)] += size
		}
	}
	return distinct, repeated
}
