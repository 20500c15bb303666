package why

import "tidemark/internal/serve/incident"

// outages come before all other causes, unless they are notes. The area [Cluster] includes them all.
var outages = []cause{
	{"no-controller", "No active controller", Controllers, quick,
		[]rule{quorumRule(noController), surveyRule(noControllerResponds)}},
	{"missing-voter", "Quorum voter is not responding", Controllers, quick, []rule{missingVoters}},
	{"no-vote", "Voter cannot take part in elections", Controllers, quick,
		[]rule{eachController(selfCannotVote), unsurveyedVoters}},
	{"full-voter-disk", "Metadata log disk is full", Controllers, quick, []rule{quorumRule(fullVoterDisk)}},
	{"not-a-voter", "Controller is not a quorum voter", Controllers, quick, []rule{eachController(notAVoter)}},
	{"mixed-quorum", "Quorum has both Kafka and Tidemark voters", Controllers, quick, []rule{quorumRule(mixedQuorum)}},

	{"broker-down", "Broker is down", Cluster, quick,
		[]rule{eachNode(brokerDown), eachUnlistedBroker(unlistedBrokerDown)}},
	{"unregistered-broker", "Replicas are assigned to an unregistered broker", Cluster, quick,
		[]rule{eachUnlistedBroker(unregisteredBroker)}},
	{"broker-unreachable", "Broker is not responding", Cluster, quick, []rule{eachNode(brokerUnreachable)}},
	{"repeated-node-id", "Duplicate node.id", Cluster, quick, []rule{surveyRule(duplicateNodeIDs)}},
	{"unhealthy-node", "Node has a disk or network problem", Cluster, quick, []rule{eachNode(unhealthyNode)}},
	{"not-ready", "Node is not ready", Cluster, quick, []rule{eachNode(notReady)}},
	{"controller-unreachable", "Broker cannot reach the active controller", Cluster, quick,
		[]rule{eachNode(controllerUnreachable)}},
	{"offline-directory", "Log directory is offline", Cluster, quick, []rule{eachNode(offlineDirectory)}},
	{"full-disk", "Disk is full or nearly full", Disks, quick, []rule{fullDisks}},
	{"offline-partition", "Partition is offline or unreachable", Consumers, quick, []rule{offlinePartitions}},
	{"too-few-replicas", "ISR is below min.insync.replicas", Consumers, quick, []rule{tooFewReplicas}},
	{"behind-bucket", "Writes are blocked to protect remote segments", Cluster, quick,
		[]rule{eachTieringTask(behindBucket)}},
	{"other-bucket-owner", "Remote segments have another owner", Cluster, quick,
		[]rule{eachTieringTask(otherBucketOwner)}},
	{"remote-metadata-lost", "Remote log metadata is missing", Consumers, quick,
		[]rule{eachTieringTask(remoteMetadataLost)}},
	{"remote-metadata-unreadable", "Remote log metadata cannot be read", Cluster, quick,
		[]rule{eachNode(remoteMetadataUnreadable)}},
	{"writes-wait", "Slow follower is delaying writes", Cluster, quick, []rule{eachNode(writesWait)}},
	{"under-replicated", "Partitions are under-replicated", Cluster, quick, []rule{eachNode(underReplicated)}},
	{"clock-skew", "Node clocks differ", Cluster, quick, []rule{eachNode(clockSkew)}},
	{"slow-reassignment", "Partition reassignment has not finished", Cluster, quick, []rule{eachNode(slowReassignment)}},
	{"internal-topic", "Internal topic could not be created", Consumers, quick, []rule{surveyRule(internalTopics)}},
	{"advertised-address", "Clients may not reach an advertised address", Cluster, quick,
		[]rule{eachEndpoint(sharedAddress), eachEndpoint(inconsistentListener), eachEndpoint(portOfOtherListener),
			eachEndpoint(advertisedController), misdirectedRequests, unreachedBrokers, eachNode(advertisedAddress)}},
	{"expired-certificate", "Certificate has expired", Cluster, quick, []rule{eachEndpoint(expiredCertificate)}},
	{"rejected-certificate", "Changed keystore or truststore is not in use", Cluster, quick,
		[]rule{eachNode(rejectedStores)}},
	{"certificate-name", "Certificate lacks the advertised host", Cluster, quick, []rule{eachEndpoint(certificateName)}},
	{"single-replica", "Topics have only one replica", Cluster, quick, []rule{acrossTopics(singleReplicas)}},
	{"min-isr-above-replicas", "Minimum ISR exceeds the replication factor", Cluster, quick,
		[]rule{acrossTopics(minInSyncAboveReplicas)}},
	{"two-voters", "Quorum of two voters tolerates no failure", Controllers, quick, []rule{quorumRule(twoVoters)}},
	{"empty-broker", "Broker holds no replicas", Cluster, quick, []rule{eachNode(emptyBroker)}},
}

// rejections are the causes that stop producers and other clients of a healthy cluster.
var rejections = []cause{
	{"refused-write", "Writes were rejected", Producers, quick, []rule{rejectedRequests(incident.Producer)}},
	{"write-acl", "Producer is not authorized", Producers, quick, []rule{eachIncident(writeDenied)}},
	{"missing-topic", "Topic does not exist", Producers, quick, []rule{missingTopics}},
	{"auto-recreated-topic", "Deleted topic was created again automatically", Cluster, quick, []rule{recreatedTopics}},
	{"controller-listener", "Client connects to a controller listener", Cluster, quick, []rule{controllerClients}},
	{"refused-connection", "Connections were rejected", Cluster, quick, []rule{rejectedConnections}},
	{"refused-consumer", "Consumer requests were rejected", Consumers, quick, []rule{rejectedRequests(incident.Consumer)}},
	{"refused-request", "Requests were rejected", Cluster, quick, []rule{rejectedRequests(incident.Other)}},
}

// surveyRule restricts a rule to running clusters, for which a survey exists.
func surveyRule(check rule) rule {
	return func(cs *clusterState, add func(*Finding)) {
		if cs.survey != nil {
			check(cs, add)
		}
	}
}

func eachNode(check func(*clusterState, *node) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for _, n := range cs.nodes {
			add(cs.checkNode(n, check))
		}
	}
}

func (cs *clusterState) checkNode(n *node, check func(*clusterState, *node) *Finding) *Finding {
	finding := check(cs, n)
	if finding == nil {
		return nil
	}
	if len(finding.partitions) > 0 {
		finding.restrict = func(keep partitionFilter) *Finding { return check(cs, n.restrictedTo(keep)) }
	}
	return finding.forNodes(n.ID)
}
