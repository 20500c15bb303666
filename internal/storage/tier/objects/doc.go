// Package objects writes and reads the three objects of a remote segment, in the format of Aiven's plug-in for Kafka:
// the log in chunks, the indexes one after another, and a manifest that says how both are stored.
//
// The plug-in fails on a manifest with a key that it does not know, so Tidemark adds nothing to these objects. What
// comes from the store is not trusted: no size in it decides about memory before it is checked.
package objects
