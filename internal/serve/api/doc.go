// Package api handles Kafka requests. There is one file per API key, which starts with the version history of that API.
// The mapping from the errors of the lower layers to Kafka's error codes starts in errors.go.
//
// A request comes in as bytes through [API.Handle] (package server calls it), is checked against the authorizer, and
// goes down to package replica for records and offsets, or through quorum.Submitter for changes of metadata. Between
// requests, the [API] keeps only state in memory, such as fetch sessions, topic creations in progress, rejected first
// batches and incidents. The files controller*.go hold what only a controller listener needs.
//
// Terms:
//   - A call is the state of one request while it is handled.
//   - An image is an immutable snapshot of the cluster's metadata.
//   - A query is a read-only request whose response can be large; see query.go.
//   - A request is parked while it waits in package replica for records, replication or its timeout.
//   - An incident is a series of similar requests, usually rejected or throttled ones, that is kept for diagnosis. The
//     functions named note… record them.
//   - To charge a request is to count it against a client quota or a memory limit.
//
// Lists of log directories, transactions, ACLs, groups and their members have a stable order. If several
// AddPartitionsToTxn requests for one transaction arrive at once, Tidemark handles them in turn. Kafka rejects all but
// one with CONCURRENT_TRANSACTIONS. A timestamp below -1 in a batch that has to be recompressed gets INVALID_TIMESTAMP,
// and an empty topic name in DescribeTopicPartitions gets INVALID_TOPIC_EXCEPTION; Kafka returns UNKNOWN_SERVER_ERROR
// for both.
//
// Concurrency: Handle is called by many connections at once, in arrival order within one. A handler that must wait
// (a long poll, acks=all) registers a callback with package replica, like a delayed operation in Kafka's purgatory; it
// holds no goroutine.
//
// Deliberate differences from Kafka, besides those in the manual:
//   - Kafka never responds to Produce with null records, AddPartitionsToTxn v4+ without transactions, a denied
//     DescribeUserScramCredentials for all users, or an AlterConfigs, WriteTxnMarkers or JoinGroup with a duplicate
//     resource, partition or protocol. All of them get a response here.
//   - Produce recompresses concatenated gzip or snappy streams, and gzip or lz4 with trailing bytes, for librdkafka. It
//     rejects lz4 with a wrong content checksum or size or an empty compressed block, gzip with reserved flags or a
//     truncated second member, snappy with trailing bytes or stream version 0, and legacy zstd frames.
//   - A produced magic 1 message that is flagged as LogAppendTime keeps its timestamp, because conversion drops the
//     flag. Kafka 3.9 can reject it.
//   - Metadata also auto-creates more than 5000 topics at once.
//   - Denied items and the share coordinator's results may be in a different order.
//   - DescribeQuorum lists a controller endpoint only if one is configured, and DescribeCluster includes voters that
//     have not registered yet.
//   - Only the active controller serves ListPartitionReassignments. Until a controller has loaded the metadata, it
//     returns NOT_CONTROLLER when asked to describe ACLs, tokens, users, or configs other than its own.
//   - A forwarded AddRaftVoter or RemoveRaftVoter waits for the next active controller.
//   - A request version that Kafka 4 removed is forwarded as the oldest version of Kafka 4.3.1. At the feature versions
//     of Kafka 3, a controller also accepts the removed versions in an Envelope.
//   - UnregisterController is listed at every feature version, except by brokers with tidemark.api.versions=kafka.
//
// Source: Kafka 4.3.1 KafkaApis, ControllerApis, ReplicaManager; the KIPs are named in the files.
package api
