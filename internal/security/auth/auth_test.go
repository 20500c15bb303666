package auth

import "testing"

func TestPrincipalString(t *testing.T) {
	if got := Anonymous.String(); got != "User:ANONYMOUS" {
		t.Errorf("got %s", got)
	}
}

func TestZeroAuthorizerAllowsAll(t *testing.T) {
	if !new(Authorizer).Allowed(&Context{Principal: Anonymous}, ClusterAction, Cluster) {
		t.Error("refused")
	}
}

// The numbers are on the wire.
func TestNumbers(t *testing.T) {
	if Cluster != (Resource{4, "kafka-cluster"}) || TransactionalID("x") != (Resource{5, "x"}) || IdempotentWrite != 12 {
		t.Error("the numbers differ from Kafka's")
	}
}
