// Report prints the table of a run of the version tests from its file of results. It exits with 1 if a selected
// release has failed or has not run.
package main

import (
	"fmt"
	"os"

	"tidemark/test/harness/versions"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: report FILE")
		os.Exit(2)
	}
	results, err := os.ReadFile(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "no test has left a result:", err)
		os.Exit(1)
	}
	text, passed := versions.Report(string(results))
	fmt.Print(text)
	if !passed {
		os.Exit(1)
	}
}
