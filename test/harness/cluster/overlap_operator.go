package cluster

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func addSpareBroker(o *Options) {
	if len(o.Combined)+len(o.Brokers) == 3 {
		o.Brokers = append(o.Brokers, Go)
	}
}

func (s *overlap) planOperator() []func() {
	return []func(){s.operate, s.operate, s.operate, s.operate, s.maybe(s.loseSegments)}
}

// operate sends an operator's request without waiting. It never removes a replica that has the only good copy.
func (s *overlap) operate() {
	c := s.Cluster
	via := pick(s.rng, c.Brokers)
	what := pick(s.rng, []string{"elect", "reorder", "replace", "replace", "cancel", "restart"})
	c.Logf(s.t, "operator: %s through %v", what, via)
	s.Counts["operator: "+what]++
	if what == "restart" {
		s.takeDown(via, byStop, "")
		return
	}
	for _, topic := range s.all {
		for p, replicas := range s.assignments[topic] {
			replicas = slices.Clone(replicas)
			s.rng.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
			spare := slices.IndexFunc(c.Brokers, func(n *Node) bool { return !slices.Contains(replicas, n.ID) })
			if i := slices.Index(replicas, s.lossy.ID); what == "replace" && i >= 0 && spare >= 0 {
				replicas[i] = c.Brokers[spare].ID
			} else if what == "cancel" {
				replicas = nil
			} else if s.Counts["operator: replace"] > 0 { // as in Kafka, removing a replica that is being added never ends
				continue
			}
			if what != "elect" {
				s.send(via, ReassignmentRequest(topic, int32(p), replicas, true))
			}
		}
	}
	s.sleep(100 * time.Millisecond)
	s.send(via, kmsg.NewPtrElectLeadersRequest())
}

func useTwoLogDirs(o *Options) { o.Settings["log.dirs"] = "/disk1,/disk2" }

// planMoves moves logs between the directories of the damaged brokers, both before and during the faults.
func (s *overlap) planMoves() []func() {
	s.moveLogs()
	s.sleep(cachedFor + time.Second)
	return []func(){s.moveLogs, s.maybe(s.loseSegments)}
}

func (s *overlap) moveLogs() {
	for _, n := range []*Node{s.lossy, s.second} {
		dir := kmsg.AlterReplicaLogDirsRequestDir{Dir: pick(s.rng, n.Dirs())}
		for _, topic := range s.all {
			moved := kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: topic}
			for p := range s.assignments[topic] {
				moved.Partitions = append(moved.Partitions, int32(p))
			}
			dir.Topics = append(dir.Topics, moved)
		}
		s.Cluster.Logf(s.t, "operator: move the logs of %v to %s", n, dir.Dir)
		s.Counts["operator: move logs"]++
		s.send(n, &kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{dir}})
	}
}
