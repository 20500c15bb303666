// Package reports checks that the command "tidemark why" explains a real file system that is nearly full. It needs
// Linux, and root or user namespaces. test/sim/reports reproduces the other public reports.
//
//	go test ./test/process/reports
package reports
