package why

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
)

// These rules find nodes and disks that are out of service. One finding covers all affected partitions.

func (i *impact) stopsClients() bool { return len(i.offline)+len(i.belowMin)+len(i.waiting) > 0 }

func (i *impact) empty() bool { return !i.stopsClients() && len(i.underReplicated)+len(i.moving) == 0 }

func errorIf(serious bool) string {
	if serious {
		return Error
	}
	return Warning
}

func shortList(names []string) string { return human.ListFirst(names, 3) }

// partitionsOfTopics returns a phrase such as "3 partitions (of a, b)", with internal topics last.
func partitionsOfTopics(all []*partitionState) string {
	var own, internal []string
	for _, p := range all {
		if strings.HasPrefix(p.Topic, "__") {
			internal = append(internal, p.Topic)
		} else {
			own = append(own, p.Topic)
		}
	}
	return fmt.Sprintf("%s (of %s)", numFmt.Count(int64(len(all)), "partition"),
		shortList(slices.Compact(append(own, internal...))))
}

// consequences describes the effect on clients. Each sentence starts with a space.
func (cs *clusterState) consequences(i *impact) (text string) {
	until := "until the controller removes it from the ISR"
	if cs.lacksController() {
		until = "and only an active controller can remove it from the ISR"
	}
	unnoticed := ", which clients do not notice"
	if slices.ContainsFunc(i.underReplicated, func(p *partitionState) bool { return cs.stalled[p.TopicPartition] }) {
		unnoticed = ""
	}
	for _, c := range []struct {
		partitions []*partitionState
		format     string
	}{
		{i.offline, " No client can read or write %s."},
		{i.belowMin, " Too few replicas are in sync in %s, so writes with acks=all fail and consumers see nothing new."},
		{i.waiting, " Writes with acks=all to %s wait for it, " + until + "."},
		{i.underReplicated, " That leaves %s under-replicated" + unnoticed + "."},
		{i.moving, " The reassignment of %s waits for it."},
	} {
		if len(c.partitions) > 0 {
			text += fmt.Sprintf(c.format, partitionsOfTopics(c.partitions))
		}
	}
	isOffsets := func(p *partitionState) bool { return p.Topic == kafka.OffsetsTopic }
	if slices.ContainsFunc(slices.Concat(i.offline, i.belowMin, i.waiting), isOffsets) {
		text += " The groups in the affected partitions of " + kafka.OffsetsTopic + " cannot commit or rebalance."
	}
	return text
}

// quorumImpact returns the sentences that replace a separate missing-voter finding for a combined node, or "".
func (cs *clusterState) quorumImpact(n *node) string {
	if cs.quorum == nil || !slices.Contains(cs.quorum.Missing(), n.ID) {
		return ""
	}
	return " It is also a quorum voter. " + describeFaultTolerance(cs.quorum)
}

func (n *node) addresses() string {
	var all []string
	for _, e := range n.Broker.Endpoints {
		all = append(all, e.Address())
	}
	return shortList(all)
}

// refusesConnections reports whether nothing is listening at the node's address. A timeout could also mean a slow
// process.
func (n *node) refusesConnections() bool { return errors.Is(n.Err, syscall.ECONNREFUSED) }

func (n *node) hasRejectedCertificate() bool {
	_, rejected := errors.AsType[*tls.CertificateVerificationError](n.Err)
	return rejected
}

// mayBeAlive reports whether an unresponsive broker may still serve clients: a controller is active and has not fenced
// it.
func (cs *clusterState) mayBeAlive(n *node) bool {
	return n.Unresponsive() && n.Broker != nil && !n.Broker.Fenced && !n.refusesConnections() && !cs.lacksController()
}

func brokerDown(cs *clusterState, n *node) *Finding {
	switch {
	case n.Err == nil || n.Health.Aside || n.Broker == nil || !n.Broker.Fenced:
		return nil
	case n.replicas == 0 && cs.quorumImpact(n) == "":
		return newFinding(Note, "Broker %d (%s) is out of service, but holds no replicas.", n.ID, n.addresses()).
			recommend(suggest("If it has been decommissioned, run:",
				cs.toolCommand("kafka-cluster unregister").Flag("--id", n.ID)))
	}
	return newFinding(errorIf(n.absent.stopsClients()), "Broker %d (%s) is down or unreachable, and the controller has "+
		"fenced it.%s%s", n.ID, n.addresses(), cs.consequences(&n.absent), cs.quorumImpact(n)).
		advise(startAdvice).recommend(cs.lostBrokerAdvice(n)...).forPartitions(n.absent.partitions())
}

func brokerUnreachable(cs *clusterState, n *node) *Finding {
	if !n.Unresponsive() || n.Health.Aside || n.Broker == nil || n.Broker.Fenced {
		return nil
	}
	advice := "Check that the broker is running and is not frozen. The controller fences a dead broker after " +
		"broker.session.timeout.ms; if that does not happen, check its advertised.listeners and the network."
	caveat := " If the other nodes cannot reach it either, the impact is as follows."
	switch {
	case n.hasRejectedCertificate():
		advice = fmt.Sprintf("The broker is running, but node %d rejects its certificate. Check the broker's "+
			"ssl.keystore.location for a missing intermediate certificate, another CA or another host name, and run "+
			"tidemark serve --check there. If the CA is changing, add it to every node's truststore.", cs.survey.Self)
	case cs.lacksController():
		advice, caveat = "Start it, or bring back a controller, which then moves its partitions to the other brokers.", ""
	case n.refusesConnections(): // a broker with a wrong address still replicates, and the controller does not fence it
		advice = "If the broker is running, it does not listen at that address: correct its advertised.listeners and " +
			"restart it. Otherwise, start it."
		caveat = " If it is down, the impact is as follows."
	}
	if n.absent.empty() {
		caveat = ""
	}
	return newFinding(errorIf(!cs.mayBeAlive(n) && n.absent.stopsClients()), "Broker %d (%s) does not respond to node %d "+
		"(%v), and is not fenced.%s%s%s", n.ID, n.addresses(), cs.survey.Self, n.Err, caveat, cs.consequences(&n.absent),
		cs.quorumImpact(n)).
		advise("%s", advice).forPartitions(n.absent.partitions())
}

func notReady(cs *clusterState, n *node) *Finding {
	if n.Err != nil || n.Health.NotReadyReason() != "" || n.NotReadyReason == "" && !n.outOfService() {
		return nil
	}
	advice := "Wait if it is starting or stopping; its /ready shows the progress, and its log shows what it is " +
		"waiting for."
	if n.duplicateID {
		advice = "This is the new process. Query another node to check the broker that already has this node.id."
	} else if n.ControllerSilenceMs > 0 {
		advice = "Check that a controller is active. " + controllerPathAdvice
	}
	reason := cmp.Or(n.NotReadyReason, "fenced by the controller")
	if n.ControllerSilenceMs > 0 {
		reason += ", and no controller has responded to it for " + numFmt.Span(n.ControllerSilenceMs)
	}
	return newFinding(errorIf(n.absent.stopsClients()), "Node %d has been running for %s, but is not ready: %s.%s", n.ID,
		numFmt.Span(cs.nowMs-n.StartedMs), reason, cs.consequences(&n.absent)).advise("%s", advice).
		forPartitions(n.absent.partitions())
}

func offlineDirectory(cs *clusterState, n *node) *Finding {
	var failed []string
	for _, d := range n.Disks {
		if d.Offline != "" {
			failed = append(failed, fmt.Sprintf("%s (%s)", d.Path, d.Offline))
		}
	}
	if len(failed) == 0 {
		return nil
	}
	effect := ""
	if !n.outOfService() {
		effect = cs.consequences(&n.absent)
	}
	return newFinding(errorIf(n.absent.stopsClients()), "Broker %d cannot use its log directory %s.%s", n.ID,
		shortList(failed),
		effect).recommend(suggest("Repair or mount the disk, or free space if it is full, and restart the broker. "+
		"A replacement disk recovers only the partitions that have a replica elsewhere. "+
		"Format it with the cluster.id from meta.properties and the broker's "+
		"config file:", shell.Tidemark("kafka-storage format --ignore-formatted --cluster-id ID --config FILE"))).
		forPartitions(n.absent.partitions())
}

func duplicateNodeIDs(cs *clusterState, add func(*Finding)) {
	active := cs.survey.ActiveController()
	if active == nil || active.Quorum == nil {
		return
	}
	for _, other := range active.Quorum.DuplicateIDs {
		owner := "the active controller"
		if n := cs.byID[other.ID]; n != nil && n.Broker != nil {
			owner = "the running broker at " + n.addresses()
		}
		finding := newFinding(Warning, "A process at %s is trying to register with node.id %d, which belongs to %s. The "+
			"controller last rejected it %s ago; clients are not affected.", other.Address, other.ID, owner,
			numFmt.Span(cs.nowMs-other.Rejected.UnixMilli())).
			advise("Stop the new process, and give it an unused node.id and a new log directory. Otherwise it takes over the " +
				"id as soon as the other broker stops.")
		finding.Nodes = []int32{other.ID}
		add(finding)
	}
}

// failingHeartbeats returns the brokers whose heartbeats fail, and the longest time without a response.
func (cs *clusterState) failingHeartbeats() (ids []int32, silenceMs int64) {
	for _, n := range cs.nodes {
		if n.ControllerSilenceMs > 0 {
			ids, silenceMs = append(ids, n.ID), max(silenceMs, n.ControllerSilenceMs)
		}
	}
	return ids, silenceMs
}

func (cs *clusterState) voters(match func(*node) bool) (ids []int32) {
	for _, n := range cs.nodes {
		if n.Controller && match(n) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// lacksController reports whether there is evidence that no controller is active. Finding none is not enough, because a
// survey cannot query a Kafka quorum.
func (cs *clusterState) lacksController() bool {
	if cs.survey.ActiveController() != nil || cs.quorum != nil && quorumMayExcludeSelf(cs.quorum) {
		return false
	}
	ids, _ := cs.failingHeartbeats()
	gone := cs.voters((*node).refusesConnections)
	return len(ids) > 0 || cs.quorum != nil && cs.quorum.Leader < 0 ||
		len(gone) > 0 && len(gone) == len(cs.voters(func(*node) bool { return true }))
}

// noControllerResponds reports a missing active controller when no controller is available to report it.
func noControllerResponds(cs *clusterState, add func(*Finding)) {
	if !cs.lacksController() || cs.quorum != nil && cs.quorum.Leader < 0 {
		return
	}
	what, start := fmt.Sprintf("No controller responds to node %d", cs.survey.Self), "the controllers"
	if ids, silenceMs := cs.failingHeartbeats(); len(ids) > 0 {
		what = fmt.Sprintf("No controller has responded to %s for %s", formatIDs("broker", ids), numFmt.Span(silenceMs))
	}
	silent := cs.voters((*node).Unresponsive)
	if len(silent) > 0 {
		start = formatIDs("controller", silent)
	}
	finding := newFinding(Error, "%s, so no leader, ISR or topic can change. The current leaders keep working, but no "+
		"broker can fail over or start.", what).
		advise("Start %s, or check the network and the security settings of the controller listener.", start)
	finding.Nodes = silent
	add(finding)
}

func controllerUnreachable(cs *clusterState, n *node) *Finding {
	active := cs.survey.ActiveController()
	if n.ControllerSilenceMs == 0 || active == nil || n.outOfService() {
		return nil
	}
	return newFinding(Error, "Broker %d has had no response from the active controller, node %d, for %s, so it loses its "+
		"partitions and gives its clients outdated leaders.", n.ID, active.ID, numFmt.Span(n.ControllerSilenceMs)).
		advise(controllerPathAdvice)
}

const controllerPathAdvice = "Check the network between them, and the controller addresses in the broker's config; " +
	"its log has the error."

// missingVoters reports unresponsive voters. A voter that is also an unresponsive broker already appears in the finding
// about that broker. Such voters get a finding of their own, which is listed only as a detail.
func missingVoters(cs *clusterState, add func(*Finding)) {
	var ids []int32
	self, faultTolerance := int32(0), ""
	if cs.quorum != nil {
		ids, self, faultTolerance = cs.quorum.Missing(), cs.quorum.Self.ID, " "+describeFaultTolerance(cs.quorum)
	} else if cs.survey != nil && !cs.lacksController() {
		ids, self = cs.voters((*node).Unresponsive), cs.survey.Self
	}
	var byListing [asDetail + 1][]int32
	for _, id := range ids {
		n := cs.byID[id]
		running, _ := cs.voterFailure(id)
		l := detailIf(!running && n != nil && n.Broker != nil && n.Unresponsive())
		byListing[l] = append(byListing[l], id)
	}
	for l, ids := range byListing {
		if len(ids) > 0 {
			add(cs.missingVotersFinding(self, ids, faultTolerance).listed(listing(l)))
		}
	}
}

func (cs *clusterState) missingVotersFinding(self int32, ids []int32, faultTolerance string) *Finding {
	reasons, advice := "", checkPeersAdvice
	for _, id := range ids {
		running, err := cs.voterFailure(id)
		if err != nil {
			reasons += fmt.Sprintf(" Voter %d: %s.", id, strings.TrimSuffix(printable.Line(err.Error()), "."))
		}
		if !running {
			advice = "Start any voter that is down. If all are running, run tidemark serve --check with the config of node %d."
		}
	}
	finding := newFinding(Warning,
		"Node %d gets no response from %s.%s%s", self, formatIDs("voter", ids), faultTolerance, reasons).
		advise(advice, self)
	return finding.forNodes(ids...)
}

// voterFailure returns whether a missing voter is known to be running, and the error of the last request to it.
func (cs *clusterState) voterFailure(id int32) (running bool, err error) {
	if cs.quorum == nil {
		return false, cs.byID[id].Err
	}
	p, _ := cs.quorum.Find(id)
	return runsButFails(cs.quorum, p), p.LastError
}

// eachController applies a check to each controller's view of itself.
func eachController(check func(*quorum.Status) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		if cs.survey == nil {
			quorumRule(check)(cs, add)
		}
		for _, n := range cs.nodes {
			if n.Quorum != nil {
				add(check(n.Quorum))
			}
		}
	}
}

// unsurveyedVoters reports voters that cannot vote and whose own status, which has the reason, is unavailable.
func unsurveyedVoters(cs *clusterState, add func(*Finding)) {
	if cs.quorum == nil {
		return
	}
	for _, p := range cs.quorum.Peers {
		if n := cs.byID[p.ID]; p.Responded && !p.HasVote && (n == nil || n.Quorum == nil) {
			add(peersCannotVote(cs.quorum))
			return
		}
	}
}
