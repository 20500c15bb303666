// Package cluster tests clusters of Tidemark processes in what test/sim cannot simulate: real signals and sockets, full
// file systems, the manual's shell commands, and zstd. No test depends on timing. The test of full disks needs root or
// user namespaces.
//
//	go test ./test/process/cluster
package cluster
