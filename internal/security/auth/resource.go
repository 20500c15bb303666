package auth

// Operation is an action on a resource. The numbers are the same as in ACL requests.
type Operation int8

// The operations.
const (
	AnyOperation    Operation = 1 // only in filters
	All             Operation = 2 // only in ACLs
	Read            Operation = 3
	Write           Operation = 4
	Create          Operation = 5
	Delete          Operation = 6
	Alter           Operation = 7
	Describe        Operation = 8
	ClusterAction   Operation = 9
	DescribeConfigs Operation = 10
	AlterConfigs    Operation = 11
	IdempotentWrite Operation = 12
	CreateTokens    Operation = 13
	DescribeTokens  Operation = 14
	TwoPhaseCommit  Operation = 15
)

// String returns Kafka's name, such as DESCRIBE_CONFIGS.
func (o Operation) String() string {
	return nameOf(o, "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT")
}

// ResourceType is the kind of a resource; the numbers are those of ACL requests.
type ResourceType int8

// The kinds of resources.
const (
	AnyType             ResourceType = 1 // only in filters
	TopicType           ResourceType = 2
	GroupType           ResourceType = 3
	ClusterType         ResourceType = 4
	TransactionalIDType ResourceType = 5
	DelegationTokenType ResourceType = 6
	UserType            ResourceType = 7
)

// String returns Kafka's name, such as TRANSACTIONAL_ID.
func (t ResourceType) String() string {
	return nameOf(t, "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER")
}

// Operations returns the operations that apply to resources of this type. The caller must not change the result.
func (t ResourceType) Operations() []Operation { return operationsOf[t] }

var operationsOf = map[ResourceType][]Operation{
	TopicType:           {Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs},
	GroupType:           {Read, Delete, Describe, DescribeConfigs, AlterConfigs},
	ClusterType:         {Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite},
	TransactionalIDType: {Write, Describe, TwoPhaseCommit},
	DelegationTokenType: {Describe},
	UserType:            {CreateTokens, DescribeTokens},
}

const unknown = "UNKNOWN"

// nameOf returns the n-th name, counted from 1.
func nameOf[N ~int8](n N, names ...string) string {
	if n < 1 || int(n) > len(names) {
		return unknown
	}
	return names[n-1]
}

// Resource is the target of an operation.
type Resource struct {
	Type ResourceType
	Name string
}

// String returns the form used in the audit log, such as Topic:orders.
func (r Resource) String() string {
	return nameOf(r.Type, "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User") + ":" + r.Name
}

// Cluster is the cluster as a whole.
var Cluster = Resource{ClusterType, "kafka-cluster"}

// Topic returns the resource of a topic.
func Topic(name string) Resource { return Resource{TopicType, name} }

// Group returns the resource of a consumer, share or streams group.
func Group(id string) Resource { return Resource{GroupType, id} }

// TransactionalID returns the resource of a transactional id.
func TransactionalID(id string) Resource { return Resource{TransactionalIDType, id} }

// DelegationToken returns the resource of a delegation token.
func DelegationToken(id string) Resource { return Resource{DelegationTokenType, id} }

// User returns the resource of a token's owner. Its name includes the type, as in User:bob.
func User(p Principal) Resource { return Resource{UserType, p.String()} }
