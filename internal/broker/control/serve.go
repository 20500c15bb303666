package control

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/serve/server"
)

// Serve serves the open controller listeners in the background, and reports listener errors to the fail callback. The
// returned function closes the listeners.
func Serve(s *server.Server, open listeners.Group, fail func(error)) (stop func(context.Context)) {
	var serving sync.WaitGroup
	for _, l := range open.PerSocket() {
		serving.Go(func() {
			if err := s.Serve(l); !errors.Is(err, server.ErrClosed) {
				fail(fmt.Errorf("listener %s has failed: %w", l.Name, err))
			}
		})
	}
	return func(ctx context.Context) {
		_ = s.Shutdown(ctx) // other nodes retry an interrupted request
		serving.Wait()
	}
}
