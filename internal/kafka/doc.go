// Package kafka has Kafka's basic types and names: ids, partitions, and the internal topics. It imports only the
// standard library.
//
// The packages in this folder are the rest of Kafka's vocabulary, and do no I/O of their own:
//
//   - wire: varints, compact strings and tagged fields
//   - protocol: frames, headers, versions, and the messages that the server and the handlers exchange
//   - metadata: the records of the metadata log, and the image that they add up to
//
// May import: base.
package kafka
