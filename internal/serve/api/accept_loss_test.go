package api

import (
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

func TestAcceptLossPermissions(t *testing.T) {
	w := newTestBroker(t)
	w.topic("a", 1, self)
	w.Authorizer = auth.NewAuthorizer(auth.Options{Settings: &auth.Settings{},
		Audit: auth.NewAudit(slog.New(slog.DiscardHandler), idle{}.After), Denied: func(int16) {}})
	cluster, topic := kerr.ClusterAuthorizationFailed.Code, kerr.TopicAuthorizationFailed.Code
	a, refused := auth.Resource{Type: auth.TopicType, Name: "a"}, kerr.PolicyViolation.Code
	for i, c := range []struct {
		op   auth.Operation // granted in addition to the earlier ones
		on   auth.Resource
		want [3]int16 // by step
	}{
		{auth.Describe, auth.Cluster, [3]int16{cluster, cluster, cluster}},
		{auth.Alter, auth.Cluster, [3]int16{topic, topic, cluster}},
		{auth.Describe, a, [3]int16{none, topic, cluster}},
		{auth.Delete, a, [3]int16{none, refused, cluster}},
		{auth.ClusterAction, auth.Cluster, [3]int16{none, refused, none}},
	} {
		w.Authorizer.Change(nil, []auth.ACL{{
			Pattern: auth.Pattern{Type: c.on.Type, Name: c.on.Name, PatternType: auth.Literal},
			Entry: auth.Entry{Principal: auth.Anonymous.String(), Host: auth.Wildcard, Operation: c.op,
				Permission: auth.Allow},
		}}, false)
		for step, want := range c.want {
			r := &protocol.AcceptLossRequest{Topic: "a", TimeoutMs: 60_000, Step: protocol.LossStep(step), Body: []byte("{}")}
			if got := read[*protocol.AcceptLossResponse](t, r, <-w.send(t.Context(), r)); got.ErrorCode != want {
				t.Errorf("grant %d, step %d: error %d (%s), want %d", i, step, got.ErrorCode, got.ErrorMessage, want)
			}
		}
	}
}
