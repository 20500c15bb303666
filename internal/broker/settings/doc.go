// Package settings derives what the parts of a node need to know from its configs and those in the metadata.
package settings
