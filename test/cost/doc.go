// Package cost tests that a request about one partition, topic, group, member or transactional id allocates no more in
// a large cluster than in a small one. It also limits the garbage of requests that name many partitions. The tests
// need the build tag synctests.
//
// The nodes run on a simulated clock, so a busy machine changes nothing, and the count includes the work that a request
// causes in the background and on other nodes. A scan that allocates nothing goes unnoticed.
//
// These requests do cost more in a large cluster:
//
//   - Creating, deleting or moving a partition rewrites Kafka's checkpoint files, which list all partitions of a log
//     directory.
//   - DeleteRecords rewrites the checkpoint file of log start offsets, which lists the partitions whose log starts in
//     the middle of a segment.
//   - A new default for topics, such as log.retention.ms, is applied to every partition.
//   - A rebalance computes the assignment of all members.
//   - A request that filters ACLs or quotas visits all entries.
package cost
