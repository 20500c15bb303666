package health

import (
	"slices"
	"time"

	"tidemark/internal/kafka"
)

// Request asks another node for a [Report].
type Request struct {
	From int32 `json:"From"`
	// Offset is the metadata offset of the sender's newest [View].
	Offset int64 `json:"Offset"`
	// Status is the sender's health. The other nodes cannot ask for it if the sender is unreachable.
	Status Status `json:"Status"`
	// CallBack asks the node to check that it can connect to the sender.
	CallBack bool `json:"CallBack"`
	// OnlyIfFenced means that the sender only wants to know whether it has been fenced, so no disk probe is needed.
	OnlyIfFenced bool `json:"OnlyIfFenced"`
}

// Report tells a node that has a problem whether the responding node could take over.
type Report struct {
	Problem  Problem      `json:"Problem"`
	FullDirs []kafka.UUID `json:"FullDirs"`
	// ProbeDelay is 0 if a probe of every disk has just completed quickly, and otherwise the age of the oldest probe.
	ProbeDelay time.Duration `json:"ProbeDelay"`
	// CallBackFailed means that the node could not connect to the sender.
	CallBackFailed bool `json:"CallBackFailed"`
	// CallBackTimedOut means that the node got a TCP connection, but no response in time. Either node may just be slow.
	CallBackTimedOut bool `json:"CallBackTimedOut"`
	// View is nil unless the node has newer metadata than the sender, and the sender has a problem or is fenced.
	View *View `json:"View"`
}

// CanReplace reports whether the node is in better shape than one with the given problem. When all disks slow down
// together, one node notices first, so the absence of a problem is not enough.
func (r *Report) CanReplace(p Problem) bool {
	if r.Problem != "" && r.Problem != FullDisk { // see FullDirs
		return false
	}
	return r.ProbeDelay == 0 || p != SlowDisk && r.ProbeDelay < limitWhileIdle
}

// View is the part of the metadata that concerns one broker. A broker with a hung disk cannot follow the metadata log,
// so it gets its view from the others.
type View struct {
	Offset     int64       `json:"Offset"`
	Active     []int32     `json:"Active"`     // the brokers that are neither fenced nor shutting down
	Partitions []Partition `json:"Partitions"` // those with a replica on the broker
}

// Partition is the state of a partition in a [View].
type Partition struct {
	Topic       string       `json:"Topic"`
	TopicID     kafka.UUID   `json:"TopicID"`
	Index       int32        `json:"Index"`
	Epoch       int32        `json:"Epoch"` // the partition epoch
	Leader      int32        `json:"Leader"`
	Replicas    []int32      `json:"Replicas"`
	Directories []kafka.UUID `json:"Directories"`
	ISR         []int32      `json:"ISR"`
	MinISR      int          `json:"MinISR"` // at most the number of replicas
}

// ID identifies the partition.
func (p *Partition) ID() kafka.TopicIDPartition {
	return kafka.TopicIDPartition{TopicID: p.TopicID, Partition: p.Index}
}

// Directory returns the log directory of a broker's replica, or a reserved id if it is unknown.
func (p *Partition) Directory(broker int32) kafka.UUID {
	if i := slices.Index(p.Replicas, broker); i >= 0 && i < len(p.Directories) {
		return p.Directories[i]
	}
	return kafka.DirUnassigned
}

// mayBeIn reports whether a broker's replica may be in one of the directories.
func (p *Partition) mayBeIn(broker int32, dirs []kafka.UUID) bool {
	dir := p.Directory(broker)
	return len(dirs) > 0 && (dir.Reserved() || slices.Contains(dirs, dir))
}

// Peer is what a broker has just learned about another active broker. One that was not asked has not responded.
type Peer struct {
	Responded bool
	// Slow means that it has accepted the TCP connection, but has not responded in time.
	Slow bool
	// Report is nil if the broker has not responded, or runs Kafka.
	Report *Report
	// Silent means that it is an in-sync follower of this broker, but has stopped fetching, like most of them.
	Silent bool
}
