package clustercmd

import (
	"cmp"
	"slices"
	"time"

	"tidemark/cmd/internal/placement"
)

// The rules in this file decide which moves fit on the disks. They do no I/O.

const (
	// spaceTimeout is how long a lack of space must last before the command acts on it.
	spaceTimeout = 15 * time.Second
	// criticalReserve is the percentage of a volume that moves must not use even during spaceTimeout.
	criticalReserve = 1
	// unthrottledRate is the assumed speed of moves whose throttle is absent or unknown.
	unthrottledRate rate = 2 << 30
)

// logDir is a log directory that is online.
type logDir struct {
	placement.Volume
	path     string
	cordoned bool
	stored   int64 // bytes in the logs that were described
	incoming int64 // bytes that running moves still have to copy into it
}

// tolerance covers the writes between a broker's measurements of two directories.
func (d *logDir) tolerance() int64 { return d.TotalBytes / 100 }

func distance(a, b int64) int64 { return max(a-b, b-a) }

// mayShareVolume compares the sizes, because DescribeLogDirs does not identify volumes.
func (d *logDir) mayShareVolume(other *logDir) bool {
	return d.TotalBytes == other.TotalBytes && distance(d.UsableBytes, other.UsableBytes) <= d.tolerance()
}

// sharesVolume excludes separate disks of one size, whose free space would differ as much as their logs do.
func (d *logDir) sharesVolume(other *logDir) bool {
	return d == other || d.mayShareVolume(other) && distance(d.stored, other.stored) > 2*d.tolerance()
}

// candidates returns the directories that accept new replicas.
func (b *broker) candidates() []*logDir {
	return filter(b.dirs, func(d *logDir) bool { return !d.cordoned })
}

func incoming(dirs []*logDir) (bytes int64) {
	for _, d := range dirs {
		bytes += d.incoming
	}
	return bytes
}

// volumes returns the planner's view of a broker. It assumes separate volumes when in doubt, because the empty disks of
// a new broker all look the same. Admission assumes the opposite, which only delays moves.
func (b *broker) volumes() (volumes []placement.Volume) {
	var counted []*logDir
	for _, d := range b.candidates() {
		shared := filter(b.dirs, d.sharesVolume)
		if !slices.ContainsFunc(shared, func(other *logDir) bool { return slices.Contains(counted, other) }) {
			v := d.Volume
			v.UsableBytes -= incoming(shared) + b.unplaced
			volumes, counted = append(volumes, v), append(counted, shared...)
		}
	}
	return volumes
}

// remaining returns the bytes that a new replica still has to copy. One that is in sync can be smaller than the others
// because of compaction or tiered storage.
func (s *snapshot) remaining(id partitionID, b *broker) int64 {
	if slices.Contains(s.partitions[id].ISR, b.ID) {
		return 0
	}
	return max(0, s.size(id)-b.logs[id].size)
}

// expect counts bytes that will arrive in a directory, or in any directory if it is nil.
func (b *broker) expect(d *logDir, bytes int64) {
	if d == nil {
		b.unplaced += bytes
	} else {
		d.incoming += bytes
	}
}

// countRunning counts what all reassignments in the cluster still have to copy.
func (s *snapshot) countRunning() {
	for id, m := range s.running {
		for _, replica := range adding(m) {
			b := findBroker(s.brokers, replica)
			b.expect(b.logs[id].dir, s.remaining(id, b))
		}
	}
}

// room returns the bytes that a directory is certain to have left for another move.
func (s *snapshot) room(b *broker, d *logDir, reserve int64) int64 {
	room := d.Room(reserve)
	for _, neighbor := range s.brokers {
		if s.hosts[neighbor.ID] == s.hosts[b.ID] && slices.ContainsFunc(neighbor.dirs, d.mayShareVolume) {
			room -= incoming(filter(neighbor.dirs, d.mayShareVolume)) + neighbor.unplaced
		}
	}
	return room
}

// destination is the directory that a broker has to use for a new replica.
type destination struct {
	broker int32
	path   string
}

// admit reports whether all new replicas of a move fit, and if so, counts them. It leaves the choice of the directory
// to a broker that has room in each, and returns a destination for the other brokers.
func (s *snapshot) admit(m move, reserve int64) (required []destination, fits bool) {
	size, chosen := s.size(idOf(m)), map[*broker]*logDir{}
	for _, id := range adding(m) {
		b := findBroker(s.brokers, id)
		candidates := b.candidates()
		if existing := b.logs[idOf(m)].dir; existing != nil {
			candidates = []*logDir{existing}
		}
		room := func(d *logDir) int64 { return s.room(b, d, reserve) }
		switch fitting := filter(candidates, func(d *logDir) bool { return size <= room(d) }); len(fitting) {
		case 0:
			return nil, false
		case len(candidates):
			chosen[b] = nil
		default:
			chosen[b] = slices.MaxFunc(fitting, func(x, y *logDir) int { return cmp.Compare(room(x), room(y)) })
			required = append(required, destination{id, chosen[b].path})
		}
	}
	for b, d := range chosen {
		b.expect(d, size)
	}
	return required, true
}

// shortage is the reason why a running move cannot complete.
type shortage struct {
	broker int32
	dir    *logDir // nil if the directory has failed
	urgent bool    // the volume could fill within spaceTimeout
}

// shortages returns the moves that have to be canceled so that the others fit, starting with those that have the most
// left to copy. The moves copy at most at the given speed. A broker that has not responded has no shortage.
func (s *snapshot) shortages(moves []move, speed rate) map[partitionID]shortage {
	found := map[partitionID]shortage{}
	for _, b := range s.brokers {
		ids := idsOf(filter(moves, func(m move) bool {
			return slices.Contains(adding(m), b.ID) && !slices.Contains(s.partitions[idOf(m)].ISR, b.ID)
		}))
		slices.SortStableFunc(ids, func(x, y partitionID) int { return cmp.Compare(s.remaining(y, b), s.remaining(x, b)) })
		others := incoming(b.dirs) + b.unplaced
		for _, id := range ids {
			others -= s.remaining(id, b)
		}
		burst := int64(unthrottledRate)
		if others == 0 && speed != unlimited {
			burst = min(burst, int64(speed))
		}
		burst *= int64(spaceTimeout / time.Second)
		canceled := map[*logDir]int64{}
		for _, id := range ids {
			d := b.logs[id].dir
			short, urgent := !b.allLogsKnown, false
			if d != nil {
				var shared int64
				for _, other := range filter(b.dirs, d.mayShareVolume) {
					shared += other.incoming - canceled[other]
				}
				short = d.incoming-canceled[d] > d.Room(placement.RequiredReserve)
				urgent = min(shared, burst) > d.Room(criticalReserve)
			}
			if urgent || short && !found[id].urgent {
				found[id] = shortage{b.ID, d, urgent}
			}
			if _, ok := found[id]; ok {
				canceled[d] += s.remaining(id, b)
			}
		}
	}
	return found
}
