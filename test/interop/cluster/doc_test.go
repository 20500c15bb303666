//go:build oracle

// Package cluster_test runs Tidemark in clusters with Apache Kafka and with its own last release, as processes on
// loopback. It also has the cluster tests that need a KDC or real timing, and the cluster benchmarks. It needs Linux.
//
//	go test -tags oracle -parallel 5 -timeout 1h ./test/interop/cluster
//
// Starting a JVM costs more than most scenarios, so a test starts one cluster and runs several scenarios on it.
package cluster_test
