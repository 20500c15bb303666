// Package ids makes the ids that a node gives to clusters, log directories, topics and its own runs.
package ids

import (
	"crypto/rand"
	"crypto/sha256"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/kafka"
)

// New returns a random id.
func New() kafka.UUID {
	id, err := controller.NewUUID(rand.Reader)
	if err != nil {
		panic(err) // the system's random source does not fail
	}
	return id
}

// Derived hashes text to an id. It clears the first bit, because the text form of Kafka's ids never begins with a
// dash.
func Derived(text string) kafka.UUID {
	sum := sha256.Sum256([]byte("tidemark " + text))
	id := kafka.UUID(sum[:16])
	id[0] &= 0x7f
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80 // a UUID of version 8
	return id
}

// OwnIncarnation returns a new incarnation id by which a later start recognises that Tidemark ran last. The id is a
// UUID of version 8, whereas Kafka's random ids have version 4.
func OwnIncarnation() kafka.UUID {
	id := New()
	id[6] = id[6]&0x0f | 0x80
	return id
}

// IsOwnIncarnation reports whether an id comes from [OwnIncarnation].
func IsOwnIncarnation(id kafka.UUID) bool { return id[6]>>4 == 8 }

// FirstNode is the node id for new log directories if none is configured.
const FirstNode = 1
