// Package deadletter writes the dead letters of share groups (KIP-1191). A letter is a record in the group's
// dead-letter topic. Its headers name an offset that the group has given up, and it may hold a copy of that record.
//
// A letter that its topic cannot take is dropped, as in Kafka, so that the group goes on. Errors that may pass are
// retried for a while first. A retry can repeat letters.
//
// Source: Kafka 4.4.0 ShareGroupDLQStateManager, ShareGroupDLQRecordFetcher.
package deadletter
