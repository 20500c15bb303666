package api

import "tidemark/internal/auth"

// The operations of each resource type, for the bit fields of authorized operations (KIP-430).
var (
	topicOperations = []auth.Operation{auth.Read, auth.Write, auth.Create, auth.Delete, auth.Alter, auth.Describe,
		auth.DescribeConfigs, auth.AlterConfigs}
	clusterOperations = []auth.Operation{auth.Create, auth.Alter, auth.Describe, auth.ClusterAction,
		auth.DescribeConfigs, auth.AlterConfigs, auth.IdempotentWrite}
)

// operations returns the caller's authorized operations. Bit n stands for operation n.
func (a *API) operations(c *call, exist []auth.Operation, r auth.Resource) int32 {
	var bits int32
	for _, op := range exist {
		if a.allowed(c, op, r) {
			bits |= 1 << op
		}
	}
	return bits
}

func (a *API) allowed(c *call, op auth.Operation, r auth.Resource) bool {
	return a.Authorizer.Allowed(&c.caller, op, r)
}

// permits is like allowed, for checks that only filter a list or have an alternative.
func (a *API) permits(c *call, op auth.Operation, r auth.Resource) bool {
	return a.Authorizer.Allowed(&c.caller, op, r)
}
