package health

import (
	"slices"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/kafka"
)

// leaderBackoff is how long a broker must be free of problems before it leads again. It doubles with each relapse.
var leaderBackoff = await.Backoff{Min: 5 * time.Second, Max: 5 * time.Minute}

// relapseWindow is the time in service after which the backoff starts over.
const relapseWindow = 10 * time.Minute

// handoverStagger is longer than a step takes, so that a replica sees the previous one's decision before it decides.
const handoverStagger = 4 * time.Second

var coordinatorTopics = []string{kafka.OffsetsTopic, kafka.TransactionsTopic, kafka.ShareStateTopic}

// Input is what a [Node] knows at one step.
type Input struct {
	Now time.Time
	// Disk is the worst problem of any directory, and Dir is the path of that directory.
	Disk Problem
	Dir  string
	// FullDirs lists the full log directories, and HasRoom means that there are others.
	FullDirs []kafka.UUID
	HasRoom  bool
	// WritableDirs lists the log directories that are neither hung nor full.
	WritableDirs []kafka.UUID
	// NoController means that the heartbeats fail.
	NoController bool
	// Applied is the metadata offset that the broker has applied.
	Applied int64
	View    View
	Peers   map[int32]Peer
	// Witnesses are always asked; see [Witnesses]. OnlyWitnesses means that there are further peers, which were not.
	Witnesses     []int32
	OnlyWitnesses bool
	// Unreplicated holds the partitions with acknowledged records that another leader might lack.
	Unreplicated map[kafka.TopicIDPartition]bool
}

// Decision says what a broker must do until the next step.
type Decision struct {
	Status
	// Fence asks the controller to fence the broker. It is set if the broker keeps no replica in service.
	Fence bool
	// Unless it is fenced, the broker must leave the ISRs of Resign, and must neither serve nor fetch Withdrawn.
	Resign    []Partition
	Withdrawn []kafka.TopicIDPartition
	// Drain means that the broker will resign more partitions once their followers have caught up, so it must not
	// acknowledge records ahead of them.
	Drain bool
	// AvoidLeadership asks the controller to elect this broker only where no other replica can lead.
	AvoidLeadership bool
	// KeepFollowers forbids shrinking ISRs, because the fault seems to be this broker's.
	KeepFollowers bool
	// Stale means that the broker's metadata is outdated, and that clients can get it from another broker.
	Stale bool
	// Coordinates means that the broker keeps the leadership of a coordinator's partition.
	Coordinates bool
	// AskAll means that the next step needs the reports of all brokers, to choose replacements or to decide whether
	// the broker is unreachable.
	AskAll bool
}

// Node is the state machine that decides when a broker steps aside and when it returns.
type Node struct {
	ID int32
	// FencedWithin is the time after which the controller has certainly fenced a dead broker.
	FencedWithin time.Duration

	status  Status
	backoff time.Duration
	leadsAt time.Time // when the backoff ends
	offset  int64     // of the previous step's view

	links map[int32]link // by peer
	// resigned holds the partition epochs in which the broker has left an ISR. The view may not show that yet.
	resigned map[kafka.TopicIDPartition]int32
}

// Step decides what to do next.
func (n *Node) Step(in Input) Decision {
	n.links = n.nextLinks(in)
	reach := n.checkReachability(in)
	problem := in.Disk
	switch {
	case problem.Stalls(): // a hung or slow disk takes precedence
	case n.isCutOff(in):
		problem = CutOff
	case problem == "" && reach.unreachable:
		problem = Unreachable
	}
	n.update(in, problem)

	d := Decision{KeepFollowers: reach.suspected}
	n.status.Kept = 0
	if problem != "" {
		n.plan(in, &d)
	}
	mayHandOver := problem != "" && (n.status.Aside || problem != CutOff && n.anyHealthy(in))
	d.AskAll = mayHandOver || reach.brokenLink
	d.AvoidLeadership = in.Now.Before(n.leadsAt)
	d.Status = n.status
	d.Stale = n.isStale(in, problem, d.Fence)
	n.offset = in.View.Offset
	return d
}

// isCutOff reports whether the heartbeats fail, and a view that is newer than the broker's own metadata shows that the
// controller has fenced it.
func (n *Node) isCutOff(in Input) bool {
	return in.NoController && len(in.View.Active) > 0 && !slices.Contains(in.View.Active, n.ID) &&
		in.View.Offset > in.Applied
}

// isStale reports whether the problem delays the broker's metadata, while another broker's is current. An unreachable
// voter is affected because the active controller cannot send to it.
func (n *Node) isStale(in Input, problem Problem, fence bool) bool {
	replaced := problem == CutOff || problem.Stalls() && n.status.Aside || problem == Unreachable && fence
	behind := problem.Stalls() && in.Applied < n.offset
	for id, p := range in.Peers {
		if replaced && p.Responded && (p.Report == nil || !p.Report.Problem.Stalls()) || behind && n.canReplace(in, id) {
			return true
		}
	}
	return false
}

// update moves between the states: healthy, with a problem, aside, and recovering.
func (n *Node) update(in Input, problem Problem) {
	s := &n.status
	switch {
	case problem != "":
		s.Problem = problem
		s.Dir = ""
		s.Recovering = false
		s.Partial = problem == FullDisk && in.HasRoom
		if problem == in.Disk {
			s.Dir = in.Dir
		}
	case in.Now.Before(n.leadsAt):
		s.Aside = false
		s.Recovering = true
		n.resigned = nil
	default:
		*s = Status{StepAsides: s.StepAsides}
		n.resigned = nil
	}
}

// plan decides for each affected replica whether it stays in service.
//
// An in-sync replica is resigned if others can take over and have all acknowledged records, and is kept otherwise. A
// replica outside the ISR is withdrawn, unless its partition needs it. The broker steps aside only if that achieves
// something, and asks to be fenced once it keeps no replica.
func (n *Node) plan(in Input, d *Decision) {
	s := &n.status
	for i := range in.View.Partitions {
		p := &in.View.Partitions[i]
		if s.Partial && !p.mayBeIn(n.ID, in.FullDirs) {
			continue
		}
		epoch, resigned := n.resigned[p.ID()]
		inSync := slices.Contains(p.ISR, n.ID) && (!resigned || p.Epoch > epoch)
		replaceable := inSync && n.mayLeave(in, p)
		switch {
		case replaceable && !in.Unreplicated[p.ID()]:
			d.Resign = append(d.Resign, *p)
		case inSync || n.isNeeded(p):
			s.Kept++
			// The followers of an unreachable broker cannot catch up, so waiting for them would only stop the writes.
			d.Drain = d.Drain || replaceable && s.Problem != Unreachable
			d.Coordinates = d.Coordinates || p.Leader == n.ID && slices.Contains(coordinatorTopics, p.Topic)
		default:
			d.Withdrawn = append(d.Withdrawn, p.ID())
		}
	}
	if !s.Aside && (s.Problem == CutOff || len(d.Resign) == 0 && (len(d.Withdrawn) == 0 || !n.anyHealthy(in))) {
		d.Withdrawn = nil
		return
	}
	if !s.Aside {
		if in.Now.Sub(n.leadsAt) >= relapseWindow {
			n.backoff = 0
		}
		s.Aside = true
		s.StepAsides = s.StepAsides + 1
		n.backoff = leaderBackoff.Next(n.backoff)
	}
	n.leadsAt = in.Now.Add(n.backoff)
	d.Fence = s.Kept == 0 && !s.Partial
}

// mayLeave reports whether enough healthy in-sync replicas remain without this one. Slow writes are better than none,
// so that normally takes min.insync.replicas. A leader that cannot commit anything yields to a single one.
func (n *Node) mayLeave(in Input, p *Partition) bool {
	if n.status.Problem == CutOff || in.OnlyWitnesses {
		return false
	}
	healthy := 0
	for _, id := range p.ISR {
		if r := in.Peers[id].Report; n.canReplace(in, id) && n.hasTurn(in, p, id) &&
			(r == nil || !p.mayBeIn(id, r.FullDirs)) {
			healthy++
		}
	}
	return healthy > 0 && (healthy >= p.MinISR || p.Leader == n.ID && n.cannotCommit(in, p))
}

// cannotCommit reports whether the problem stops all writes with acks=all to a partition that this broker leads.
func (n *Node) cannotCommit(in Input, p *Partition) bool {
	if n.status.Problem != Unreachable {
		return n.status.Problem != SlowDisk && !slices.Contains(in.WritableDirs, p.Directory(n.ID))
	}
	return slices.ContainsFunc(p.ISR, func(id int32) bool { return n.links[id].state.lost() })
}

// hasTurn reports whether this replica may rely on another one yet. A broker that does not respond may be about to step
// aside too, because all brokers seem unreachable when all links between them fail. The replicas then leave in the
// order of their assignment, so that the last one stays.
func (n *Node) hasTurn(in Input, p *Partition, other int32) bool {
	delay := time.Duration(slices.Index(p.Replicas, n.ID)) * handoverStagger
	return in.Peers[other].Responded || in.Now.Sub(n.links[other].lostSince) >= n.FencedWithin+delay
}

// isNeeded reports whether a replica outside the ISR must return early, because the partition is unavailable.
func (n *Node) isNeeded(p *Partition) bool {
	canWrite := n.status.Problem != HungDisk && n.status.Problem != FullDisk
	return p.Leader < 0 || canWrite && len(p.ISR) < p.MinISR
}

// canReplace reports whether another broker is healthy. One that cannot send a report only has to be running.
func (n *Node) canReplace(in Input, id int32) bool {
	p := in.Peers[id]
	if p.Report != nil {
		return p.Report.CanReplace(n.status.Problem)
	}
	return p.Responded || n.links[id].lostFor(n.FencedWithin, in.Now)
}

// anyHealthy reports whether another broker is healthy, and has no full directory.
func (n *Node) anyHealthy(in Input) bool {
	for id, p := range in.Peers {
		if n.canReplace(in, id) && (p.Report == nil || len(p.Report.FullDirs) == 0) {
			return true
		}
	}
	return false
}

// Resigned records that the controller has carried out [Decision.Resign].
func (n *Node) Resigned(partitions []Partition) {
	if n.resigned == nil {
		n.resigned = map[kafka.TopicIDPartition]int32{}
	}
	for _, p := range partitions {
		n.resigned[p.ID()] = p.Epoch
	}
}
