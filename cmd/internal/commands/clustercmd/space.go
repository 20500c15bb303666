package clustercmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"tidemark/cmd/internal/placement"
	"tidemark/internal/base/lists"
)

// The rules in this file decide which moves fit on the disks. They do no I/O.

// The checks of the free space need a running command and an active controller. Moves to a broker that does not report
// its free space, like Kafka before 3.3, are not checked. Future growth is not predicted. For a tiered topic, only
// local segments count and move. A plan that is too large for a shared volume stops partway. A move that adds its
// replicas one at a time is rejected by the controller if one of the old replicas is on an unregistered broker.

const (
	// spaceTimeout is how long a lack of space must last before the command acts on it.
	spaceTimeout = 15 * time.Second
	// criticalReserve is the percentage of a volume that moves must not use even during spaceTimeout.
	criticalReserve = 1
	// unthrottledRate is the assumed speed of moves whose throttle is absent or unknown.
	unthrottledRate rate = 2 << 30
	// maxDeleteDelay is the longest wait for a broker to delete a canceled replica.
	maxDeleteDelay = 5 * time.Minute
)

// logDir is a log directory that is online.
type logDir struct {
	placement.Volume
	path     string
	cordoned bool
	incoming int64 // bytes that running moves still have to copy into it
}

// mayShareVolume compares the sizes, because DescribeLogDirs does not identify volumes. A tolerance of 1% covers the
// writes between the two measurements. Separate disks can match too, so the result may delay a move, but never fail it.
func (d *logDir) mayShareVolume(other *logDir) bool {
	difference := d.UsableBytes - other.UsableBytes
	return d.TotalBytes == other.TotalBytes && max(difference, -difference) <= d.TotalBytes/100
}

// neighbors returns the brokers that may use the volume of a broker's directory, including that broker.
func (s *snapshot) neighbors(b *broker, d *logDir) []*broker {
	return filter(s.brokers, func(other *broker) bool {
		return s.hosts[other.ID] == s.hosts[b.ID] && slices.ContainsFunc(other.dirs, d.mayShareVolume)
	})
}

// deleteDelay returns how long a removed replica keeps its space, or an error if that is too long to wait for. It
// assumes Kafka's default if the config is unknown.
func (b *broker) deleteDelay() (time.Duration, error) {
	ms, err := strconv.ParseInt(b.configs.value(deleteDelayKey), 10, 64)
	if err != nil {
		ms = time.Minute.Milliseconds()
	}
	if ms > maxDeleteDelay.Milliseconds() {
		return 0, fmt.Errorf("broker %d has %s=%d", b.ID, deleteDelayKey, ms)
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// candidates returns the directories that accept new replicas.
func (b *broker) candidates() []*logDir {
	return filter(b.dirs, func(d *logDir) bool { return !d.cordoned })
}

// candidatesFor returns the directories in which a partition's new replica can end up.
func (b *broker) candidatesFor(id partitionID) []*logDir {
	if existing := b.logs[id].dir; existing != nil {
		return []*logDir{existing}
	}
	return b.candidates()
}

func incoming(dirs []*logDir) (bytes int64) {
	for _, d := range dirs {
		bytes += d.incoming
	}
	return bytes
}

// volume returns the space that a directory has after the running moves, if it does not share its volume.
func (b *broker) volume(d *logDir) placement.Volume {
	return placement.Volume{UsableBytes: d.UsableBytes - d.incoming - b.unplaced, TotalBytes: d.TotalBytes}
}

// volumes returns the planner's view of a broker. It assumes separate volumes, and admission assumes the opposite.
func (b *broker) volumes() (volumes []placement.Volume) {
	for _, d := range b.candidates() {
		volumes = append(volumes, b.volume(d))
	}
	return volumes
}

// fitsSeparately reports whether a move fits if no directories share a volume.
func (s *snapshot) fitsSeparately(m move, reserve int64) bool {
	for _, id := range adding(m) {
		b := findBroker(s.brokers, id)
		fits := func(d *logDir) bool { return s.size(idOf(m)) <= b.volume(d).Room(reserve) }
		if !slices.ContainsFunc(b.candidatesFor(idOf(m)), fits) {
			return false
		}
	}
	return true
}

// firstStep returns the part of a move that adds only its first new replica. Replicas that the move removes stay in
// place of the other new ones, so that an interruption cannot leave a wrong replication factor.
func (v *view) firstStep(m move) move {
	added, removed := adding(m), lists.Without(m.From, m.To)
	removed = append(filter(removed, v.alive), slices.DeleteFunc(removed, v.alive)...) // keep the live ones longest
	m.To = slices.Concat(lists.Without(m.To, added[1:]), removed[:min(len(removed), len(added)-1)])
	m.Bytes /= int64(len(added))
	return m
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
	for _, neighbor := range s.neighbors(b, d) {
		room -= incoming(filter(neighbor.dirs, d.mayShareVolume)) + neighbor.unplaced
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
		candidates := b.candidatesFor(idOf(m))
		room := func(d *logDir) int64 { return s.room(b, d, reserve) }
		switch fitting := filter(candidates, func(d *logDir) bool { return size <= room(d) }); len(fitting) {
		case 0:
			for b, d := range chosen {
				b.expect(d, -size)
			}
			return nil, false
		case len(candidates):
			chosen[b] = nil
		default:
			chosen[b] = slices.MaxFunc(fitting, func(x, y *logDir) int { return cmp.Compare(room(x), room(y)) })
			required = append(required, destination{id, chosen[b].path})
		}
		b.expect(chosen[b], size)
	}
	return required, true
}

// shortage is the reason why a running move cannot complete.
type shortage struct {
	broker  int32
	dir     *logDir // nil if the directory has failed
	urgent  bool    // the volume could fill within spaceTimeout
	certain bool    // the shortage exists even if the directory does not share its volume
}

// copyingTo returns the moves whose new replica on a broker is not in sync, those with the most left to copy first.
func (s *snapshot) copyingTo(b *broker, moves []move) []move {
	moves = filter(moves, func(m move) bool {
		return slices.Contains(adding(m), b.ID) && !slices.Contains(s.partitions[idOf(m)].ISR, b.ID)
	})
	slices.SortStableFunc(moves, func(x, y move) int {
		return cmp.Compare(s.remaining(idOf(y), b), s.remaining(idOf(x), b))
	})
	return moves
}

// burst returns the most bytes that a broker can receive within spaceTimeout, if some moves are limited to a speed.
func (s *snapshot) burst(b *broker, moves []move, speed rate) int64 {
	others := incoming(b.dirs) + b.unplaced
	for _, m := range s.copyingTo(b, moves) {
		others -= s.remaining(idOf(m), b)
	}
	if others > 0 || speed == unlimited {
		speed = unthrottledRate
	}
	return int64(min(speed, unthrottledRate)) * int64(spaceTimeout/time.Second)
}

// shortages returns the moves that have to be canceled so that the others fit, starting with those that have the most
// left to copy. The moves copy at most at the given speed. A broker that has not responded has no shortage.
func (s *snapshot) shortages(moves []move, speed rate) map[partitionID]shortage {
	found := map[partitionID]shortage{}
	canceled := map[*logDir]int64{} // the bytes that no longer arrive once the moves found so far are canceled
	bursts := map[*broker]int64{}
	for _, b := range s.brokers {
		bursts[b] = s.burst(b, moves, speed)
	}
	// imminent returns the bytes that can arrive on the volume of a directory within spaceTimeout.
	imminent := func(b *broker, d *logDir) (bytes int64) {
		for _, neighbor := range s.neighbors(b, d) {
			var shared int64
			for _, other := range filter(neighbor.dirs, d.mayShareVolume) {
				shared += other.incoming - canceled[other]
			}
			bytes += min(shared, bursts[neighbor])
		}
		return bytes
	}
	for _, b := range s.brokers {
		for _, m := range s.copyingTo(b, moves) {
			id := idOf(m)
			d := b.logs[id].dir
			short := !b.allLogsKnown // a replica that is not listed may be in a directory that has failed
			urgent := false
			if d != nil {
				short = d.incoming-canceled[d] > d.Room(placement.RequiredReserve)
				urgent = imminent(b, d) > d.Room(criticalReserve)
			}
			if urgent || short && !found[id].urgent {
				found[id] = shortage{b.ID, d, urgent, short}
			}
			if _, ok := found[id]; ok && s.cancelable(m) {
				canceled[d] += s.remaining(id, b)
			}
		}
	}
	return found
}
