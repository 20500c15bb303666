// Package objects writes and reads the three objects of a remote segment, in the format of Aiven's plugin for Kafka:
// the log in chunks, the indexes one after another, and a manifest that says how both are stored. A key index is an
// optional fourth object.
//
// The plugin fails on a manifest with an unknown key, so Tidemark adds nothing to these objects. Downloaded data is not
// trusted: every size is validated before memory is allocated for it.
package objects
