package control

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"tidemark/internal/broker/scheduler"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/config"
	"tidemark/internal/security/auth"
)

// ExpireTokens schedules the removal of expired delegation tokens, if tokens are enabled.
func ExpireTokens(static *config.Node, door quorum.Door, s *scheduler.Scheduler, log *slog.Logger) {
	if tokens := static.Tokens(); tokens.Enabled() {
		s.Every(tokens.CheckInterval, tokens.CheckInterval, func() { removeExpiredTokens(door, log) })
	}
}

func removeExpiredTokens(door quorum.Door, log *slog.Logger) {
	command := controller.RemoveExpiredTokens{Now: time.Now().UnixMilli()}
	removed, err := quorum.Ask[int](context.Background(), door, command, auth.Anonymous)
	if err != nil && !errors.Is(err, quorum.ErrClosed) {
		log.Warn("expired delegation tokens could not be removed", "error", err)
	} else if removed > 0 {
		log.Info("removed expired delegation tokens", "tokens", removed)
	}
}
