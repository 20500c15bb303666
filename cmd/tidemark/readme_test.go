//go:build long

package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"tidemark/tidemarktest"
)

// TestReadmeExample runs the commands of the README's example and compares their output, letter for letter.
func TestReadmeExample(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(readme), "## Example: a look-up by time")
	example, _, _ = strings.Cut(example, "\n## ")
	dir := t.TempDir()
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir})
	example = strings.NewReplacer("\\\n", "", "\n    ", "\n", defaultListen, b.Addr(), "tidemark-data", dir,
		"log find", "log find --zone UTC").Replace(example)
	steps := regexp.MustCompile(`(?m)^\$ ((?:tidemark|go) .*)\n((?:[^$\n].*\n)*)`).FindAllStringSubmatch(example, -1)
	if len(steps) < 4 {
		t.Fatalf("found only %d commands", len(steps))
	}
	for _, step := range steps {
		if got, ok := runExampleStep(t, strings.Fields(step[1])); !ok || got != step[2] {
			t.Fatalf("%s\ngot:\n%swant:\n%s", step[1], got, step[2])
		}
	}
}

func runExampleStep(t *testing.T, words []string) (output string, ok bool) {
	if words[0] == "tidemark" {
		output, status := callJoined(t, words[1:]...)
		return output, status == 0
	}
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Dir, cmd.Stderr = "../..", t.Output()
	out, err := cmd.Output()
	return string(out), err == nil
}
