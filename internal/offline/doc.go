// Package offline has the tools that work on a log directory without a broker. They return facts, and
// cmd/internal/logcmd prints them.
//
//   - target: turns paths into partitions, with their settings and locks
//   - rawlog: reads a partition's files as they are, damage included
//   - scan: reads a range of a log once, and decodes it on all cores
//   - mount: shows the remote segments in a bucket as files of a log directory
//   - inspect: reads, searches, measures and exports records
//   - verify: finds damage and losses
//   - repair: mends what verify finds
//   - audit: compares a bucket with the metadata topic, and mends both
//   - rescue: restores topics, nodes and past states, removes records, and converts a broker of ZooKeeper mode
//   - zookeeper: reads what Kafka keeps in ZooKeeper
//   - oldconfig: translates the configs of ZooKeeper mode
//   - schemas: Avro, Protobuf and JSON Schema records as JSON
//   - parquet: records as a Parquet file
//   - owner: gives new files the owner of the broker's files
//
// May import: human, java, kafka, storage, security, config, cluster, coordinators.
package offline
