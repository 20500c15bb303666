// Package tier has the words of tiered storage (KIP-405): a remote [Segment], and the [Settings] of the store. Its
// folders do the work:
//
//   - bucket: a store of objects, and the one that is a plain folder
//   - s3: the store behind the S3 protocol
//   - state: the records of __remote_log_metadata, and the rules about them
//   - download: the one cache of what was read from a store
//   - objects: the three objects of a segment, as Aiven's plug-in for Kafka writes them
//   - connect: opens the store that the settings name
//   - catalog: what a bucket holds, for those who lack the metadata topic
package tier
