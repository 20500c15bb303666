// Package offline contains the tools that work on a log directory without a broker. They return structured results, and
// logcmd and backupcmd in cmd/internal/commands print them.
//
//   - target: resolves paths to partitions, with their configs and locks
//   - rawlog: reads a partition's files as they are, corruption included
//   - scan: reads a range of a log once, and decodes it on all cores
//   - mount: exposes the remote segments in a bucket as files of a log directory
//   - indexstats: measures indexes, and recommends configs for cheaper lookups
//   - inspect: reads, searches and measures records
//   - export: writes records to a new partition directory or a Parquet file
//   - verify: finds corruption and data loss
//   - repair: fixes what verify finds
//   - verifybucket: compares a bucket with the remote log metadata, and repairs both
//   - backup: the directory of restore points, and the consistent cut of a running cluster
//   - targetconfig: the configs with which a topic accepts and keeps copied or restored records
//   - rescue: restores topics, nodes and past states, removes records, and converts a ZooKeeper-mode broker
//   - zookeeper: reads what Kafka keeps in ZooKeeper
//   - oldconfig: translates the configs of ZooKeeper mode
//   - schemas: Avro, Protobuf and JSON Schema records as JSON
//   - parquet: records as a Parquet file
//   - fileowner: gives new files the owner of the broker's files
//
// May import: human, java, kafka, storage, security, config, cluster, coordinators.
package offline
