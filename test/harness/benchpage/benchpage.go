// Package benchpage writes the tables of the benchmarks, each with a note on the run that measured it.
package benchpage

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/manual"
)

// The pages, relative to the top of the repository.
const (
	Results      = "doc/reference/benchmarks.md"
	OtherResults = "test/bench/RESULTS.md"
	Method       = "test/bench/README.md"
)

// inManual lists the blocks that help a user decide for or against Tidemark.
var inManual = []string{"production", "failover", "lookups", "replay", "defaults", "patterns"}

// PageOf returns the page that shows a block.
func PageOf(block string) string {
	if slices.Contains(inManual, block) {
		return Results
	}
	return OtherResults
}

// Run describes a run of a benchmark.
type Run struct {
	Date    string  `json:"date"` // in UTC
	Command string  `json:"command"`
	Machine Machine `json:"machine"`
}

// ThisRun describes the current run, with the brokers' data in dir, or in the temporary directory if dir is empty.
func ThisRun(command, dir string) (r Run, err error) {
	r = Run{Date: time.Now().UTC().Format(time.RFC3339), Command: command}
	r.Machine, err = thisMachine(dir)
	return r, err
}

// Block returns the tables with the run's note, as they stand between the markers on the page.
func (r Run) Block(tables string) string {
	m := r.Machine
	return fmt.Sprintf("\n%s\n\nMeasured at %s with `%s`.\nTidemark: %s. Kafka: %s. Machine: %s. Data on %s.\n\n",
		strings.Trim(tables, "\n"), r.Date, r.Command, m.Tidemark, m.Kafka, m.processor(), m.FileSystem)
}

var kafkaInNote = regexp.MustCompile(`\. Kafka: (\S+)\.\s`)

// KafkaVersion returns the version that a block was measured with, or "" if the block has no note.
func KafkaVersion(block string) string {
	if match := kafkaInNote.FindStringSubmatch(block); match != nil {
		return match[1]
	}
	return ""
}

// Publish replaces a block of the results in the checkout at root, and the machine's table on the method page.
func (r Run) Publish(t testing.TB, root, block, tables string) {
	t.Helper()
	manual.Section(t, filepath.Join(root, PageOf(block)), block, r.Block(tables), true)
	manual.Section(t, filepath.Join(root, Method), "machine", "\n"+r.Machine.table()+"\n", true)
}
