package broker

import (
	"context"
	"errors"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/security/auth"
)

// watchTokens schedules the removal of expired delegation tokens.
func (b *Broker) watchTokens(context.Context) error {
	if settings := b.static.Tokens(); settings.Enabled() {
		if b.member == nil || b.control != nil { // in a cluster, the controller removes them
			b.scheduler.Every(settings.CheckInterval, settings.CheckInterval, b.removeExpiredTokens)
		}
		return nil
	}
	for range b.quorum.Image().DelegationTokens() {
		b.log.Warn("delegation tokens are stored, but no client can log in with them: set delegation.token.secret.key " +
			"to the value with which they were created")
		break
	}
	return nil
}

func (b *Broker) removeExpiredTokens() {
	command := controller.RemoveExpiredTokens{Now: time.Now().UnixMilli()}
	removed, err := quorum.Ask[int](context.Background(), b.door, command, auth.Anonymous)
	if err != nil && !errors.Is(err, quorum.ErrClosed) {
		b.log.Warn("expired delegation tokens could not be removed", "error", err)
	} else if removed > 0 {
		b.log.Info("removed expired delegation tokens", "tokens", removed)
	}
}
