// Report prints the table of a run of "make test-versions" from its file of results. It exits with 1 if a selected
// release has failed or has not run.
package main

import (
	"fmt"
	"log"
	"os"

	"tidemark/test/versions"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: report FILE")
	}
	results, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatalf("no test has left a result: %v", err)
	}
	text, passed := versions.Report(string(results))
	fmt.Print(text)
	if !passed {
		os.Exit(1)
	}
}
