package api

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// Metadata (3).
//
// v1: controller id, null = all topics. v2: cluster id. v4: auto creation is the client's choice. v5: offline
// replicas. v7: leader epochs. v8: authorized operations (KIP-430). v9: flexible. v10: topic ids (KIP-516).
// v11: cluster operations moved to DescribeCluster. v12: topics by id. v13: top-level error (KIP-1102).

// notAsked is the value of an authorized operations field that the client did not request.
const notAsked = math.MinInt32

func (a *API) metadata(c *call, request *kmsg.MetadataRequest) {
	if a.createsMissing(request) {
		a.createMissing(c, request)
	}
	a.serveQuery(c, func() kmsg.Response {
		if !a.acquireBuildSlot(c) {
			return nil
		}
		return a.buildMetadata(c, request)
	})
}

func (a *API) buildMetadata(c *call, request *kmsg.MetadataRequest) kmsg.Response {
	response := newResponse[*kmsg.MetadataResponse](request)
	image := a.Metadata.Image()
	a.fillBrokers(c, image, response)
	response.AuthorizedOperations = notAsked
	if request.IncludeClusterAuthorizedOperations {
		response.AuthorizedOperations = a.authorizedOperations(c, auth.Cluster)
	}
	allTopics := request.Topics == nil || request.Version == 0 && len(request.Topics) == 0
	if allTopics {
		response.Topics = slices.Grow(response.Topics, image.NumTopics())
		for topic := range image.Topics() {
			if a.allowedQuietly(c, auth.Describe, auth.Topic(topic.Name)) {
				response.Topics = append(response.Topics, a.describeTopic(c, request, image, topic))
			}
		}
		a.noteLookup(c, auth.Resource{}, false)
		return response
	}
	if err := checkMetadataTopics(request); err != nil {
		return a.rejectMetadata(c, request, err)
	}
	a.addAskedTopics(c, request, image, response)
	a.noteTopicLookup(c, request, response)
	return response
}

// addAskedTopics adds one result for each requested topic. If any topic is requested by id, names are ignored. Unknown
// ids come first, then existing topics, then missing topics.
func (a *API) addAskedTopics(c *call, request *kmsg.MetadataRequest, image *metadata.Image,
	response *kmsg.MetadataResponse) {
	byID := slices.ContainsFunc(request.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return t.TopicID != kafka.ZeroUUID
	})
	var missing []kmsg.MetadataResponseTopic
	var found []*metadata.Topic
	seen := map[topicKey]bool{}
	for _, t := range request.Topics {
		if byID && t.TopicID == kafka.ZeroUUID {
			continue
		}
		key := topicKey{id: t.TopicID}
		var topic *metadata.Topic
		if byID {
			topic = image.TopicByID(t.TopicID)
		} else {
			key.name = *t.Topic
			topic = image.Topic(key.name)
		}
		if seen[key] {
			continue
		}
		seen[key] = true
		switch {
		case topic != nil && a.allowedTopic(c, auth.Describe, topic.Name):
			found = append(found, topic)
		case byID && topic == nil:
			response.Topics = append(response.Topics, a.missingTopic(c, nil, t.TopicID, kerr.UnknownTopicID))
		case byID:
			missing = append(missing, a.missingTopic(c, nil, t.TopicID, kerr.TopicAuthorizationFailed))
		default:
			missing = append(missing, a.unknownName(c, request, key.name))
		}
	}
	for _, topic := range found {
		response.Topics = append(response.Topics, a.describeTopic(c, request, image, topic))
	}
	response.Topics = append(response.Topics, missing...)
}

// topicKey identifies a topic in a request, by name or by id.
type topicKey struct {
	name string
	id   kafka.UUID
}

// checkMetadataTopics checks that before v12 every topic has a name and no id. Later, a null name is an internal error
// in Kafka unless the request uses ids.
func checkMetadataTopics(request *kmsg.MetadataRequest) error {
	byID, nameless := false, false
	for _, t := range request.Topics {
		byID = byID || t.TopicID != kafka.ZeroUUID
		nameless = nameless || t.Topic == nil
	}
	switch {
	case request.Version < 12 && (byID || nameless):
		return kerr.InvalidRequest
	case nameless && !byID:
		return kerr.UnknownServerError
	}
	return nil
}

// rejectMetadata sets the error on every topic and, from v13 on, at the top level.
func (a *API) rejectMetadata(c *call, request *kmsg.MetadataRequest, err error) kmsg.Response {
	response := newResponse[*kmsg.MetadataResponse](request)
	response.AuthorizedOperations = notAsked
	response.ControllerID = -1
	response.ErrorCode = a.reportError(c, err)
	for _, t := range request.Topics {
		out := kmsg.NewMetadataResponseTopic()
		out.Topic, out.TopicID, out.ErrorCode = t.Topic, t.TopicID, code(err)
		if out.Topic == nil {
			out.Topic = kmsg.StringPtr("")
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

// fillBrokers lists the brokers that are reachable on the caller's listener. Any of them can be reported as the
// controller, because all brokers forward requests to it.
func (a *API) fillBrokers(c *call, image *metadata.Image, response *kmsg.MetadataResponse) {
	var live []int32
	for b := range image.Brokers() {
		endpoint, ok := liveEndpoint(c, b)
		if !ok {
			continue
		}
		out := kmsg.NewMetadataResponseBroker()
		out.NodeID, out.Host, out.Port, out.Rack = b.ID, endpoint.Host, int32(endpoint.Port), b.Rack
		response.Brokers = append(response.Brokers, out)
		live = append(live, b.ID)
	}
	response.ControllerID = a.anyController(live)
	response.ClusterID = new(a.ClusterID)
}

// liveEndpoint returns the address of a registered, unfenced broker on the caller's listener.
func liveEndpoint(c *call, b *metadata.Broker) (metadata.Endpoint, bool) {
	if b == nil || b.Fenced {
		return metadata.Endpoint{}, false
	}
	return b.Endpoint(c.caller.Listener)
}

// listedBrokers filters ids down to the brokers that fillBrokers includes.
func listedBrokers(c *call, image *metadata.Image, ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool {
		_, listed := liveEndpoint(c, image.Broker(id))
		return !listed
	})
}

// unknownName returns the result for a topic that does not exist or that the caller may not describe.
func (a *API) unknownName(c *call, request *kmsg.MetadataRequest, name string) kmsg.MetadataResponseTopic {
	if !a.allowedTopic(c, auth.Describe, name) {
		return a.missingTopic(c, &name, kafka.ZeroUUID, kerr.TopicAuthorizationFailed)
	}
	if a.createsMissing(request) && !a.mayCreate(c, name) {
		out := a.missingTopic(c, &name, kafka.ZeroUUID, kerr.TopicAuthorizationFailed)
		out.IsInternal = kafka.IsInternalTopic(name)
		return out
	}
	reason := kerr.InvalidTopicException
	if config.CheckTopicName(name) == nil {
		reason = kerr.UnknownTopicOrPartition
		a.noteUnknownTopic(c, name)
	}
	out := a.missingTopic(c, &name, kafka.ZeroUUID, reason)
	out.IsInternal = kafka.IsInternalTopic(name)
	if request.IncludeTopicAuthorizedOperations {
		out.AuthorizedOperations = a.authorizedOperations(c, auth.Topic(name))
	}
	return out
}

func (a *API) missingTopic(c *call, name *string, id kafka.UUID, reason error) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID, out.ErrorCode = name, id, a.reportError(c, reason)
	out.AuthorizedOperations = notAsked
	return out
}

func (a *API) describeTopic(c *call, request *kmsg.MetadataRequest, image *metadata.Image, topic *metadata.Topic,
) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	name := topic.Name
	out.Topic, out.TopicID, out.IsInternal = &name, topic.ID, kafka.IsInternalTopic(name)
	out.AuthorizedOperations = notAsked
	if request.IncludeTopicAuthorizedOperations {
		out.AuthorizedOperations = a.authorizedOperations(c, auth.Topic(name))
	}
	out.Partitions = make([]kmsg.MetadataResponseTopicPartition, 0, topic.NumPartitions())
	for id, p := range topic.Partitions() {
		out.Partitions = append(out.Partitions, a.describePartition(c, request.Version, image, id, p))
	}
	return out
}

// describePartition describes a partition as seen from the caller's listener. A leader without that listener is
// reported as -1, because the client could not reach it.
func (a *API) describePartition(c *call, version int16, image *metadata.Image, id int32, p *metadata.Partition,
) kmsg.MetadataResponseTopicPartition {
	out := kmsg.NewMetadataResponseTopicPartition()
	out.Partition, out.Leader, out.LeaderEpoch = id, p.Leader, p.LeaderEpoch
	out.Replicas, out.ISR = p.Replicas, p.ISR
	for _, replica := range p.Replicas {
		if b := image.Broker(replica); b == nil || b.Fenced || a.inCluster() && !canServe(c, b, p) {
			out.OfflineReplicas = append(out.OfflineReplicas, replica)
		}
	}
	if version == 0 { // v0 clients fail on a replica that is not in the response's broker list
		out.Replicas, out.ISR = listedBrokers(c, image, p.Replicas), listedBrokers(c, image, p.ISR)
		if len(out.Replicas) < len(p.Replicas) {
			out.ErrorCode = kerr.ReplicaNotAvailable.Code
		}
	}
	leader := image.Broker(p.Leader)
	if leader == nil {
		out.Leader, out.ErrorCode = -1, kerr.LeaderNotAvailable.Code
		return out
	}
	if _, reachable := leader.Endpoint(c.caller.Listener); !reachable {
		out.Leader, out.ErrorCode = -1, kerr.ListenerNotFound.Code
		if version < 6 {
			out.ErrorCode = kerr.LeaderNotAvailable.Code
		}
	}
	return out
}

// canServe reports whether a broker has the caller's listener, and its replica is in an online log directory.
func canServe(c *call, b *metadata.Broker, p *metadata.Partition) bool {
	_, reachable := b.Endpoint(c.caller.Listener)
	dir, _ := p.Directory(b.ID)
	return reachable && b.CanServe(dir)
}
