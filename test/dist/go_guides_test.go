//go:build dist && linux

package dist

import (
	"fmt"
	"strings"
	"testing"
)

// faultImports are the packages that the fault injection examples need beyond those of the first example.
const faultImports = `import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
`

// TestGoExamplesOfTheGuides runs the complete examples as printed. Each fault injection example continues the first
// example from the point where it has a client.
func TestGoExamplesOfTheGuides(t *testing.T) {
	t.Parallel()
	all := examples(t, "doc/guides/go.md", "go")
	first, library := all[0], examples(t, "doc/guides/go-library.md", "go")[0]
	header, body, _ := strings.Cut(first, "func TestOrders")
	setup, _, _ := strings.Cut(body, "\n\n")
	faults := strings.Replace(header, "import (\n", faultImports, 1)
	for i, example := range all[1:] {
		faults += fmt.Sprintf("func TestFault%d%s\n%s}\n", i, setup, example)
	}

	dir, module := t.TempDir(), run(t, "go", "list", "-m")
	args := []string{"go", "test", "-vet=off", "-v"}
	for i, source := range []string{first, faults, library} {
		file := fmt.Sprintf("%s/example%d_test.go", dir, i)
		write(t, file, strings.ReplaceAll(source, `"tidemark`, `"`+module), 0o644)
		args = append(args, file)
	}
	output := run(t, args...)
	for _, name := range []string{"TestOrders", "TestFault0", "TestLog"} {
		contains(t, output, "--- PASS: "+name)
	}
}
