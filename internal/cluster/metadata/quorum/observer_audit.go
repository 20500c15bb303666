package quorum

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
)

// This file supports audit logging of the requests that a broker sends to the controller.

// auditedTag is a Tidemark-specific tagged field, numbered far above any that Kafka will assign. Java controllers
// ignore it.
const auditedTag = 10000

// markAudited tells the controller that this broker writes the change to its own audit log.
func markAudited(tags *kmsg.Tags) { tags.Set(auditedTag, nil) }

// IsAudited reports whether a request is tagged as already audited by its sender. Java brokers never set the tag.
func IsAudited(tags *kmsg.Tags) bool { return hasTag(tags, auditedTag) }

type lostResponseKey struct{}

// OnLostResponse returns a context in which [Observer.Forward] and [Observer.Submit] invoke the callback after each
// attempt whose outcome is unknown. The response to a later attempt may then not reflect what happened.
func OnLostResponse(ctx context.Context, lost func()) context.Context {
	return context.WithValue(ctx, lostResponseKey{}, lost)
}

// noteFailedAttempt invokes the OnLostResponse callback, unless the request was never sent. NOT_CONTROLLER is an
// unknown outcome too, because leadership can be lost between proposal and commit.
func noteFailedAttempt(ctx context.Context, err error) {
	if lost, ok := ctx.Value(lostResponseKey{}).(func()); ok && !errors.Is(err, peer.ErrUnreachable) {
		lost()
	}
}
