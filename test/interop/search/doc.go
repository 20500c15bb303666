// Package search runs the log tools against a running Kafka, and compares the results with those for its directory.
package search
