//go:build linux && (oracle || long)

// Package bench measures Kafka and Tidemark side by side, in turn, in one run. "make bench-page" fills the tables of
// doc/reference/benchmarks.md and RESULTS.md. The other benchmarks are each for one thing:
//
//	go test -tags oracle -run '^$' -bench Rebalance -benchtime 5x ./test/bench
//
// The tests of the measuring code need only Go, and also run with the tag long.
package bench
