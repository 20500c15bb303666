// Package standalone tests a single node on the simulated clock: its defaults under crashes and power losses, consumer
// groups whose members join, leave and die, and tiered storage with an object store that fails. It needs only Go, and
// the tag synctests.
package standalone
