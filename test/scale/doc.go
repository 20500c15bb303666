// Package scale runs a large secured cluster as processes on loopback, and prints what its nodes consume.
// "make test-full PART=scale" runs it.
package scale
