package member

import (
	"context"
	"fmt"
	"strings"

	"tidemark/internal/config"
)

// patience limits the waits of a start for the controllers.
type patience struct {
	config      *config.Broker
	controllers []string
	endless     bool
}

func (p patience) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if p.endless {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, p.config.Member.RegistrationTimeout)
}

func (p patience) await(ctx context.Context, wait func(context.Context) error) error {
	limited, cancel := p.limit(ctx)
	defer cancel()
	err := wait(limited)
	if err != nil && limited.Err() != nil {
		return p.ended(ctx, err)
	}
	return err
}

// ended explains why a wait for the controllers has ended. ctx is that of the start.
func (p patience) ended(ctx context.Context, last error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("no active controller answered within %v (initial.broker.registration.timeout.ms): %w\n"+
		"check that the controllers at %s are running, and that listener %s has their security settings; a "+
		"sole Tidemark controller with both roles needs "+config.OpenControllerKey+"=true",
		p.config.Member.RegistrationTimeout, last, strings.Join(p.controllers, ", "), p.config.ControllerListenerNames[0])
}
