package placement

import (
	"math"
	"slices"
)

// The percentage of a volume that moves leave free. Moves that a request requires may use more space than moves that
// only improve the balance.
const (
	RebalanceReserve = 10
	RequiredReserve  = 5
)

// unlimited is the room of a volume whose free space is unknown.
const unlimited = math.MaxInt64

// Volume is a file system with one or more log directories.
type Volume struct {
	UsableBytes int64
	TotalBytes  int64 // not positive if the free space is unknown
}

// Room returns how many bytes the volume can receive and still keep a percentage free. It may be negative.
func (v Volume) Room(reserve int64) int64 {
	if v.TotalBytes <= 0 {
		return unlimited
	}
	return v.UsableBytes - v.TotalBytes/100*reserve
}

// space assigns the new replicas of a broker to its volumes, because a replica cannot span two.
type space struct {
	rooms    []int64 // bytes that each volume can still receive
	assigned map[*partition]int
	unknown  bool
	received int64
}

func newSpace(volumes []Volume, reserve int64) space {
	s := space{assigned: map[*partition]int{}}
	for _, v := range volumes {
		s.rooms = append(s.rooms, v.Room(reserve))
	}
	if len(volumes) == 0 {
		s.rooms = []int64{unlimited}
	}
	s.unknown = s.room() == unlimited
	return s
}

// room returns the size of the largest replica that still fits.
func (s *space) room() int64 { return slices.Max(s.rooms) }

// count adds a replica to the volume with the most room if n is 1, and takes it back if n is -1.
func (s *space) count(p *partition, n int) {
	if n > 0 && len(s.rooms) > 1 {
		s.assigned[p] = slices.Index(s.rooms, s.room())
	}
	s.rooms[s.assigned[p]] -= int64(n) * p.Size
	s.received += int64(n) * p.Size
}
