// Package adopt moves real brokers of ZooKeeper mode with "tidemark log adopt", and compares what clients see before
// and after, on Tidemark and on Kafka.
package adopt
